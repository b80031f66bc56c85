package buildstep

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"skein/runtime/build"
)

func TestStep(t *testing.T) {
	w := newWorld(t)
	port := w.serve("hello")
	for name, tc := range map[string]struct {
		args   []string
		change func(*build.Step)
		code   int
		want   []string
		lack   string
	}{
		"plain": {args: []string{"host", "env", "err", "oops", "status", "exit", "3"}, code: 3, lack: "HOSTNAME",
			want: []string{"host buildkitsandbox pid 1 cwd /\n", "env PATH=/bin\n", "env A=b\n", "env HOME=/root\n", "oops\n", "CapEff:\t00000000a80425fb", "Seccomp:\t2"}},
		"user and directory": {args: []string{"host", "env", "status", "write", "f", "x"}, want: []string{"cwd /work/dir\n", "env HOME=/home/app\n", "Uid:\t1000", "Gid:\t1001", "write f <nil>"},
			change: func(s *build.Step) { s.Process.User, s.Process.Dir = "app", "/work/dir" }},
		"network": {args: []string{"dial", "172.17.0.1:" + port, "read", "/etc/hosts", "read", "/etc/resolv.conf", "write", "/etc/hosts", "x"},
			want: []string{"hello <nil>", "192.0.2.7\tmirror\n", "write /etc/hosts open /etc/hosts: read-only file system", "read /etc/resolv.conf"},
			change: func(s *build.Step) {
				s.ExtraHosts = []build.Host{{Name: "mirror", Addr: netip.MustParseAddr("192.0.2.7")}}
			}},
		"no network":   {args: []string{"dial", "172.17.0.1:" + port}, want: []string{"network is unreachable"}, change: func(s *build.Step) { s.Network = "none" }},
		"not there":    {change: func(s *build.Step) { s.Process.Args = []string{"nope"} }, code: 127, want: []string{`"nope": executable file not found in $PATH`}},
		"no program":   {change: func(s *build.Step) { s.Process.Args = []string{"/etc/passwd"} }, code: 126, want: []string{"permission denied"}},
		"read-only":    {args: []string{"write", "/f", "x"}, want: []string{"read-only file system"}, change: func(s *build.Step) { s.ReadOnlyRoot = true }},
		"privileged":   {args: []string{"status", "mount"}, want: []string{"Seccomp:\t0", "mount <nil>"}, change: func(s *build.Step) { s.Privileged = true; s.Process.Dir = "/mnt" }},
		"unprivileged": {args: []string{"mount"}, want: []string{"mount operation not permitted"}, change: func(s *build.Step) { s.Process.Dir = "/mnt" }},
		"memory":       {args: []string{"eat", "64"}, code: 137, want: []string{"killed because its memory limit"}, change: func(s *build.Step) { s.Resources.MemoryBytes = 16 << 20 }},
		"limit":        {args: []string{"rlimit"}, want: []string{"files 77\n"}, change: func(s *build.Step) { s.Ulimits = []build.Ulimit{{Name: "nofile", Soft: 77, Hard: 77}} }},
	} {
		t.Run(name, func(t *testing.T) {
			s := w.step(tc.args...)
			if tc.change != nil {
				tc.change(&s)
			}
			code, out, err := w.run(s)
			if err != nil || code != tc.code {
				t.Errorf("exit %d, %v, want %d\n%s", code, err, tc.code, out)
			}
			for _, want := range tc.want {
				if !strings.Contains(out, want) {
					t.Errorf("output lacks %q:\n%s", want, out)
				}
			}
			if tc.lack != "" && strings.Contains(out, tc.lack) {
				t.Errorf("output has %q:\n%s", tc.lack, out)
			}
			w.empty()
		})
	}
	for name, change := range map[string]func(*build.Step){
		"unable to find user nobody": func(s *build.Step) { s.Process.User = "nobody" },
		`network "web"`:              func(s *build.Step) { s.Network = "web" },
		"no such file or directory":  func(s *build.Step) { s.Mounts = []build.Mount{{Target: "/m", Type: "bind", Source: "/nowhere"}} },
	} {
		s := w.step("exit", "0")
		change(&s)
		if _, _, err := w.run(s); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%v, want %q", err, name)
		}
		w.empty()
	}
}

// TestMounts: what is mounted in this process's namespace alone reaches the step: directories, files, sockets.
func TestMounts(t *testing.T) {
	w := newWorld(t)
	dir := t.TempDir()
	w.must(os.WriteFile(dir+"/f", []byte("content"), 0o644))
	s := w.step("read", "/dir/f", "read", "/file", "write", "/file", "x", "write", "/dir/new", "x", "write", "/tmp/new", "x")
	s.Mounts = []build.Mount{{Target: "/dir", Type: "bind", Source: dir}, {Target: "/file", Type: "bind", Source: dir + "/f", ReadOnly: true, Options: []string{"nodev"}},
		{Target: "/tmp", Type: "tmpfs", Options: []string{"nosuid", "size=1048576"}}}
	_, out, err := w.run(s)
	if err != nil || strings.Count(out, "content") != 2 || !strings.Contains(out, "/file: read-only file system") || strings.Count(out, "<nil>") != 4 {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := os.Stat(dir + "/new"); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(s.Root + "/tmp/new"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file in memory is in the layer: %v", err)
	}
}

// TestCancel: all processes end with the context, also those that the first one has left to themselves.
func TestCancel(t *testing.T) {
	w := newWorld(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	s := w.step("spawn", "echo", "ready", "sleep")
	out := &awaited{word: "ready", seen: make(chan struct{})}
	s.Process.Stdout = out
	c, err := w.runner.Start(ctx, s)
	w.must(err)
	<-out.seen
	gone := errors.New("the client left")
	cancel(gone)
	if _, err := c.Wait(); !errors.Is(err, gone) {
		t.Errorf("wait: %v", err)
	}
	w.empty()
	if _, err := w.runner.Start(ctx, w.step("exit", "0")); err == nil {
		t.Error("a step started with a context that is done")
	}
	w.empty()
}

// awaited closes seen when a word was written.
type awaited struct {
	mu   sync.Mutex
	b    bytes.Buffer
	word string
	seen chan struct{}
}

func (a *awaited) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := strings.Contains(a.b.String(), a.word)
	a.b.Write(p)
	if !before && strings.Contains(a.b.String(), a.word) {
		close(a.seen)
	}
	return len(p), nil
}

func TestExecAndTerminal(t *testing.T) {
	w := newWorld(t)
	in, keys := io.Pipe()
	sizes := make(chan build.Size)
	s := w.step("shell")
	out := &awaited{word: "said start", seen: make(chan struct{})}
	s.Process.Terminal, s.Process.Stdin, s.Process.Stdout, s.Process.Resize = true, in, out, sizes
	c, err := w.runner.Start(t.Context(), s)
	w.must(err)
	w.must2(io.WriteString(keys, "start\n"))
	<-out.seen
	sizes <- build.Size{Rows: 33, Cols: 99}
	var b bytes.Buffer
	code, err := c.Exec(t.Context(), build.Process{Args: []string{"inside", "cat", "status", "exit", "5"}, Env: []string{"PATH=/bin"}, User: "app", Stdin: strings.NewReader("typed"), Stdout: &b})
	if err != nil || code != 5 || !strings.Contains(b.String(), "typedeof 5 <nil>") || !strings.Contains(b.String(), "Uid:\t1000") {
		t.Errorf("exec: %d %v\n%s", code, err, b.String())
	}
	b.Reset()
	if code, err := c.Exec(t.Context(), build.Process{Args: []string{"nope"}, Stdout: &b}); err != nil || code != 127 || !strings.HasPrefix(b.String(), `exec: "nope": executable file not found`) {
		t.Errorf("exec of nothing: %d %v\n%s", code, err, b.String())
	}
	w.must2(io.WriteString(keys, "exit 4\n"))
	if code, err := c.Wait(); err != nil || code != 4 {
		t.Errorf("exit %d %v\n%s", code, err, out.b.String())
	}
	keys.Close()
	signals := make(chan syscall.Signal)
	s = w.step("term")
	out = &awaited{word: "ready", seen: make(chan struct{})}
	s.Process.Stdout, s.Process.Signals = out, signals
	c, err = w.runner.Start(t.Context(), s)
	w.must(err)
	<-out.seen
	signals <- syscall.SIGTERM
	if code, err := c.Wait(); err != nil || code != 7 {
		t.Errorf("after a signal: %d %v", code, err)
	}
}

func (w *world) must2(_ int, err error) {
	w.t.Helper()
	w.must(err)
}

// TestDaemonKilled: what steps leave is gone when the next daemon has started.
func TestDaemonKilled(t *testing.T) {
	w := newWorld(t)
	s := w.step("spawn", "echo", "ready", "sleep")
	out := &awaited{word: "ready", seen: make(chan struct{})}
	s.Process.Stdout = out
	spec, err := containerOf(s)
	w.must(err)
	_, err = (&step{runner: w.runner, spec: spec}).start(context.Background(), s) // who would end it is dead
	w.must(err)
	<-out.seen
	if files, _ := filepath.Glob(w.dir + "/engine/containers/*"); len(files) != 1 {
		t.Fatalf("files of a running step: %v", files)
	}
	w.stop()
	w.must(w.driver.Close())
	w.must(w.sup.Close())
	w.up()
	for limit := time.Now().Add(10 * time.Second); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		if list, err := w.sup.List(context.Background()); err == nil && len(list) == 0 {
			break
		}
	}
	w.empty()
}

// TestParallel: stages of a build run at the same time, on one bridge.
func TestParallel(t *testing.T) {
	w := newWorld(t)
	port := w.serve("hello")
	steps := make([]build.Step, 16)
	for i := range steps {
		steps[i] = w.step("spawn", "dial", "172.17.0.1:"+port, "exit", strconv.Itoa(i))
	}
	var all sync.WaitGroup
	for i, s := range steps {
		all.Go(func() {
			if code, out, err := w.run(s); err != nil || code != i || !strings.Contains(out, "hello <nil>") {
				t.Errorf("step %d: exit %d %v\n%s", i, code, err, out)
			}
		})
	}
	all.Wait()
}

func BenchmarkStep(b *testing.B) {
	w := newWorld(b)
	s := w.step("exit", "0")
	for _, network := range []string{"none", "default"} {
		b.Run(network, func(b *testing.B) {
			for b.Loop() {
				s.Network = network
				if code, _, err := w.run(s); err != nil || code != 0 {
					b.Fatal(code, err)
				}
			}
		})
	}
}
