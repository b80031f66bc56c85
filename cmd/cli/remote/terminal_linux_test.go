package remote

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const hostsVariable = "SKEIN_TEST_HOSTS"

func TestMain(m *testing.M) {
	switch {
	case IsAskpass():
		os.Exit(Askpass())
	case os.Getenv(hostsVariable) != "":
		runUntilInterrupted(os.Getenv(hostsVariable))
	default:
		m.Run()
	}
}

// runUntilInterrupted plays a command that logs in to several machines at once, and cleans up there after Ctrl-C.
func runUntilInterrupted(hosts string) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	defer CloseAll()
	var all sync.WaitGroup
	for host := range strings.FieldsSeq(hosts) {
		all.Go(func() {
			m := Machine{User: "root", Host: host}
			if _, err := m.Dial(ctx, "", ""); err != nil {
				fmt.Println(err)
				return
			}
			fmt.Println("connected")
			<-ctx.Done()
			fmt.Println(m.Run(context.Background(), nil, "touch", "/mnt/cleaned-"+host))
		})
	}
	all.Wait()
}

// terminal has runUntilInterrupted in its foreground.
type terminal struct {
	site
	cmd      *exec.Cmd
	keyboard *os.File
	screen   tail
}

func (s site) onTerminal(hosts string) *terminal {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	s.check(err)
	s.check(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	s.check(err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	s.check(err)
	t := &terminal{site: s, keyboard: master, cmd: exec.CommandContext(s.Context(), os.Args[0])}
	t.cmd.Env = append(os.Environ(), hostsVariable+"="+hosts, "SSH_ASKPASS_REQUIRE=")
	t.cmd.Stdin, t.cmd.Stdout, t.cmd.Stderr = slave, slave, slave
	t.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s.check(t.cmd.Start())
	go func() { _, _ = io.Copy(&t.screen, master) }()
	s.Cleanup(func() {
		slave.Close()
		master.Close()
		s.Log(t.screen.String())
	})
	return t
}

func (t *terminal) awaitText(text string, times int) {
	t.Helper()
	t.await(text, func() bool { return strings.Count(t.screen.String(), text) == times })
}

func (t *terminal) hidesInput() bool {
	state, err := unix.IoctlGetTermios(int(t.keyboard.Fd()), unix.TCGETS)
	t.check(err)
	return state.Lflag&unix.ECHO == 0
}

func (t *terminal) press(keys string) {
	_, err := t.keyboard.WriteString(keys)
	t.check(err)
}

const (
	ctrlC         = "\x03"
	setPassphrase = "ssh-keygen -qp -a 1 -N sesame -f key"
)

func TestSSHDPromptsTakeTurnsAndLoginsSurviveCtrlC(t *testing.T) {
	s := newSite(t)
	s.shell(setPassphrase)
	term := s.onTerminal("prod staging")
	s.await("two logins that want the passphrase", func() bool {
		return strings.Count(fmt.Sprint(s.processes()), "Enter passphrase") == 2
	})
	for turn := 1; turn <= 2; turn++ {
		term.awaitText("Enter passphrase", turn)
		s.await("hidden input", term.hidesInput)
		term.press("sesame\n")
	}
	term.awaitText("connected", 2)
	term.press(ctrlC)
	s.check(term.cmd.Wait())
	s.shell("ls cleaned-prod cleaned-staging")
	s.wantConnections(2)
}

func TestSSHDCtrlCAtAPrompt(t *testing.T) {
	s := newSite(t)
	s.shell("rm known_hosts; " + setPassphrase)
	term := s.onTerminal("prod")
	term.awaitText("(yes/no", 1)
	term.press("yes\n")
	term.awaitText("Enter passphrase", 1)
	s.await("hidden input", term.hidesInput)
	term.press(ctrlC)
	s.check(term.cmd.Wait())
	if term.hidesInput() {
		t.Error("the terminal is left without echo")
	}
}

func TestSSHDKilledCommandLeavesNothing(t *testing.T) {
	s := newSite(t)
	term := s.onTerminal("prod")
	term.awaitText("connected", 1)
	s.check(term.cmd.Process.Kill())
	_ = term.cmd.Wait()
	s.awaitNothingLeft()
}

func TestSSHDLoginThatWaitsForApproval(t *testing.T) {
	s := newSite(t)
	s.write("gate", `echo visit https://login.example/a >&2; read -r _ <"${0%/*}/approval"; exec "$@"`)
	s.shell(`mkfifo approval; sed -i "s|ProxyCommand|& sh $PWD/gate|" config`)
	term := s.onTerminal("prod")
	term.awaitText("https://login.example/a", 1)
	s.write("approval", "yes")
	term.awaitText("connected", 1)
	term.press(ctrlC)
	s.check(term.cmd.Wait())
}
