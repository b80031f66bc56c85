package remote

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"
)

func randomText(seed byte, size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return string(data)
}

func (s site) wantEcho(c *conn, text string) {
	if got, err := exchange(s.Context(), c, strings.NewReader(text)); got != text || err != nil {
		s.Errorf("sent %d bytes, and got %d others: %v", len(text), len(got), err)
	}
}

func TestSSHDOneLoginCarriesEverything(t *testing.T) {
	for name, prepare := range map[string]string{
		"dash":                 "true",
		"bash":                 "ln -s /bin/bash bin/sh",
		"busybox without perl": `ln -s /bin/false bin/perl; cp "$(command -v busybox)" bin; for tool in sh dd cat tail mkdir mkfifo mktemp rm; do ln -s busybox bin/$tool; done`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.shell(prepare)
			var all sync.WaitGroup
			all.Go(func() {
				upload := randomText(0, 12<<20)
				sum, err := prod.Run(t.Context(), strings.NewReader(upload), "sha256sum")
				if sum != fmt.Sprintf("%x  -\n", sha256.Sum256([]byte(upload))) {
					t.Errorf("the upload has the sum %q, %v", sum, err)
				}
			})
			// Nobody reads this stream, which must hold up no other.
			stuck, _ := s.dial(prod)
			go func() { _, _ = io.Copy(stuck, rand.NewChaCha8([32]byte{})) }()
			// These are more streams than sshd allows sessions, and the last is larger than a window.
			for i := range 12 {
				c, _ := s.dial(prod)
				defer s.wantEcho(c, randomText(byte(i), 2<<(2*i)-2))
			}
			all.Wait()
			s.wantConnections(1)
		})
	}
}

func TestSSHDMachinesWithOneAddressStayApart(t *testing.T) {
	s := newSite(t)
	for _, m := range []Machine{prod, staging, prod, staging} {
		if _, line := s.dial(m); !strings.HasPrefix(line, m.Host+" ") {
			t.Errorf("a connection for %s reached %q", m, line)
		}
	}
	s.wantConnections(2)
}

func TestSSHDTheUsersSharedLoginPersists(t *testing.T) {
	s := newSite(t)
	t.Chdir(s.dir) // The whole path can be too long for a socket.
	s.shell(`printf 'ControlMaster auto\nControlPath shared\nControlPersist 300\n' >>config`)
	for range 2 {
		s.dial(prod)
		CloseAll()
	}
	s.shell("ssh -O exit prod")
	s.wantConnections(1)
}

func TestSSHDRun(t *testing.T) {
	s := newSite(t)
	ann := Machine{User: "ann", Host: "prod"}
	word := " it's \"$HOME\" `id` \\n \\c %s\n\tü \\"
	if got, err := ann.Run(t.Context(), nil, "sh", "-c", `id -u; printf %s "$0"`, word); got != "0\n"+word {
		t.Errorf("got %q, %v", got, err)
	}
	_, err := ann.Run(t.Context(), rand.NewChaCha8([32]byte{}), "sh", "-c", "echo broken >&2; exit 255")
	if exit, ok := errors.AsType[*exitError](err); !ok || *exit != (exitError{255, "broken"}) {
		t.Errorf("a command that fails without reading its input: %v", err)
	}
	if _, err := ann.Run(t.Context(), iotest.ErrReader(os.ErrInvalid), "cat"); !errors.Is(err, os.ErrInvalid) {
		t.Errorf("input that cannot be read: %v", err)
	}
	_, err = Machine{User: "bob", Host: "prod"}.Run(t.Context(), nil, "true")
	if exit, ok := errors.AsType[*exitError](err); !ok || exit.code != exitNoRoot {
		t.Errorf("an account without sudo: %v", err)
	}
	custom := Machine{Host: "prod", Command: "ssh -T -o RemoteCommand=none -l ann"}
	if got, err := custom.Run(t.Context(), nil, "printenv", "SUDO_USER"); got != "ann\n" {
		t.Errorf("a command in place of ssh: %q, %v", got, err)
	}
	s.wantConnections(3)
}

func TestSSHDDialChoosesProgramAndAccount(t *testing.T) {
	s := newSite(t)
	t.Chdir(s.dir) // The whole path can be too long for a socket.
	socket, err := net.Listen("unix", "socket")
	s.check(err)
	defer socket.Close()
	s.write("bin/docker", echoDaemon)
	want := func(dial func(context.Context, string, string) (net.Conn, error), want string) {
		t.Helper()
		if _, got := s.greeted(dial(t.Context(), "", "")); got != "prod "+want+" system dial-stdio" {
			t.Errorf("the machine ran %q, want %q", got, want)
		}
	}
	ann := Machine{User: "ann", Host: "prod", Socket: "/mnt/socket"}
	s.shell("chmod 666 socket")
	want(ann.Dial, "ann skein -H unix:///mnt/socket")
	s.shell("chmod 600 socket")
	want(ann.Dial, "root skein -H unix:///mnt/socket")
	ann.Socket = ""
	want(ann.DialDocker, "root docker -H unix:///mnt/socket")
	s.shell("rm bin/skein; chmod 666 socket")
	want(ann.Dial, "ann docker")
	s.wantConnections(1)
}

func TestSSHDCloseEndsAnIdleConnection(t *testing.T) {
	s := newSite(t)
	s.write("bin/skein", "#!/bin/sh\necho $$; exec sleep 1000")
	c, pid := s.dial(prod)
	s.check(c.SetDeadline(time.Now()))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("reading after the deadline: %v", err)
	}
	s.check(c.Close())
	s.await("the end of dial-stdio", func() bool {
		_, err := os.Stat("/proc/" + pid)
		return err != nil
	})
}

func TestSSHDRestrictedKey(t *testing.T) {
	s := newSite(t)
	s.write("bin/skein", "#!/bin/sh\nread a; read a; read a; printf 'HTTP/1.1 200 OK\\r\\nApi-Version: 1.52\\r\\n\\r\\nhello\\n'; exec cat")
	s.shell(`sed -i 's/^/restrict,command="skein system dial-stdio" /' authorized_keys`)
	first, _ := s.dial(prod)
	second, _ := s.dial(prod)
	s.wantEcho(second, "two")
	s.wantEcho(first, "one")
	if _, err := prod.Run(t.Context(), nil, "true"); err == nil {
		t.Error("a command that cannot have run has succeeded")
	}
}

func TestSSHDLoginErrors(t *testing.T) {
	for _, c := range []struct {
		name, prepare string
		kind          error
		words         string
	}{
		{"off", "touch off", ErrUnreachable, "Connection refused"},
		{"no key", "rm authorized_keys", ErrLoginRefused, "Permission denied (publickey)"},
		{"other account", `sed -i 's/^/command="echo Log in as admin" /' authorized_keys`, ErrLoginRefused, "Log in as admin"},
		{"unknown host", "rm known_hosts; echo BatchMode yes >>config", ErrLoginRefused, "Host key verification failed"},
		{"reinstalled", "cp key host; cp key.pub host.pub", ErrHostKeyChanged, "ssh-keygen -f"},
	} {
		t.Run(c.name, func(t *testing.T) {
			newSite(t).shell(c.prepare)
			err := prod.Login(t.Context())
			if !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.words) || len(err.Error()) > 600 {
				t.Errorf("got %v; want %v with %q", err, c.kind, c.words)
			}
		})
	}
}

func TestSSHDLoginAfterReboot(t *testing.T) {
	s := newSite(t)
	c, _ := s.dial(prod)
	s.shell("touch off; kill $(cat connections)")
	if _, err := io.ReadAll(c); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("the open connection ended with %v", err)
	}
	for range 20 {
		if err := prod.Login(t.Context()); !errors.Is(err, ErrUnreachable) {
			t.Fatalf("while the machine is off: %v", err)
		}
	}
	s.wantConnections(2)
	s.shell("rm off")
	failed, _ := prod.login(t.Context())
	failed.update(func() { failed.failedAt = failed.failedAt.Add(-retryPause) })
	s.dial(prod)
	s.wantConnections(3)
}

func TestSSHDAKeptLoginIsNotMadeAgain(t *testing.T) {
	s := newSite(t)
	kept, err := prod.KeepLogin(t.Context())
	s.check(err)
	c, _ := s.greeted(prod.Dial(kept, "", ""))

	s.shell("kill $(cat connections)")
	if _, err := io.ReadAll(c); !errors.Is(err, ErrConnectionLost) {
		t.Fatalf("the open connection ended with %v", err)
	}

	// Another caller logs in again meanwhile.
	s.dial(prod)

	if _, err := prod.Run(kept, nil, "true"); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("a command after the loss: %v", err)
	}
	if _, err := prod.Dial(kept, "", ""); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("a connection after the loss: %v", err)
	}
	if _, err := staging.Run(kept, nil, "true"); err != nil {
		t.Errorf("a command on another machine: %v", err)
	}
	s.wantConnections(3)
}

func TestSSHDSilentMachine(t *testing.T) {
	s := newSite(t)
	s.shell("touch silent")
	for range 5 {
		ctx, cancel := WithTimeout(t.Context(), 20*time.Millisecond)
		if err := prod.Login(ctx); err == nil || context.Cause(ctx) != context.DeadlineExceeded {
			t.Errorf("got %v, caused by %v", err, context.Cause(ctx))
		}
		cancel()
	}
	s.await("the connection", func() bool { return s.connections() > 0 })
	s.wantConnections(1)
}

func TestSSHDIdleRelaySendsHeartbeats(t *testing.T) {
	s := newSite(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p, _, err := (&login{machine: prod}).connect(ctx)
	s.check(err)
	defer p.wait()
	if !p.needsHeartbeat {
		t.Error("nobody would miss the heartbeat under the default configuration")
	}
	r := newRelay()
	go r.writeRequests(p.stdin, ctx.Done())
	for range 2 {
		if f, err := readFrame(p.stdout, r.boundary); f.kind != "alive" {
			t.Fatalf("got %+v, %v", f, err)
		}
	}
}
