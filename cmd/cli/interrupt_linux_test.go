package cli_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestInterruptWhileInputIsSilent(t *testing.T) {
	commands := []string{
		"volume restore data -",
		"secret create token -",
		"secret update token -",
		"config create settings -",
		"alert receiver set ops -",
		"route password admin",
		"registry login --username admin --password-stdin registry.test",
		"login --username admin --password-stdin registry.test",
		"stack config -c -",
		"stack deploy -c - shop",
		"build -",
		"load",
		"image import -",
		"context import other -",
		"cp - web:/srv",
		"swarm unlock",
	}
	for _, command := range commands {
		t.Run(command, func(t *testing.T) {
			stdin, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer stdin.Close()
			defer writer.Close()

			// Once this byte has left the pipe, the command is waiting for more.
			if _, err := writer.WriteString("x"); err != nil {
				t.Fatal(err)
			}
			interruptWhen(t, command, stdin, func() bool {
				unread, err := unix.IoctlGetInt(int(stdin.Fd()), unix.TIOCINQ)
				return err == nil && unread == 0
			})
		})
	}
}

func TestInterruptAtAPasswordPrompt(t *testing.T) {
	for _, command := range []string{"route password admin", "registry login --username admin registry.test", "swarm unlock"} {
		t.Run(command, func(t *testing.T) {
			terminal, _ := openPseudoTerminal(t)
			echoIsOff := func() bool {
				state, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
				if err != nil {
					t.Fatal(err)
				}
				return state.Lflag&unix.ECHO == 0
			}

			interruptWhen(t, command, terminal, echoIsOff)

			if echoIsOff() {
				t.Error("the terminal no longer shows what the user types")
			}
		})
	}
}

// interruptWhen runs a command, sends it one SIGINT when it waits for input, and expects that to end it.
func interruptWhen(t *testing.T, command string, stdin *os.File, isWaiting func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var output bytes.Buffer
	process := exec.CommandContext(ctx, os.Args[0], strings.Fields(command)...)
	process.Env = []string{"SKEIN_TEST_MAIN=1", "HOME=" + t.TempDir(), "SKEIN_HOST=" + serveUploads(t)}
	process.Stdin = stdin
	process.Stderr = &output
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- process.Wait() }()

	for !isWaiting() {
		select {
		case err := <-exited:
			t.Fatalf("it ended without reading its input: %v\n%s", err, &output)
		case <-time.After(10 * time.Millisecond):
		}
	}
	if err := process.Process.Signal(os.Interrupt); err != nil {
		t.Error(err)
	}

	if err := <-exited; process.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v, want exit code 130\n%s", err, &output)
	}
}

// serveUploads starts a mock daemon, and returns its address. A complete upload fails the test, because a daemon would act on it.
func serveUploads(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if size, err := io.Copy(io.Discard, r.Body); size > 0 && err == nil {
			t.Errorf("%s %s arrived as a complete request", r.Method, r.URL)
		}

		// "cp" asks whether its destination is a directory.
		directory := fmt.Appendf(nil, `{"mode": %d}`, os.ModeDir)
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(directory))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"Swarm": {"LocalNodeState": "locked"}}`) // Otherwise "swarm unlock" asks for no key.
	}))
	t.Cleanup(server.Close)
	return "tcp://" + server.Listener.Addr().String()
}

func openPseudoTerminal(t *testing.T) (terminal, master *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })

	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}

	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return terminal, master
}
