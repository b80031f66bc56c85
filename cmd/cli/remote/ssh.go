package remote

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// greeting is an HTTP request, so that it is answered too if the key is restricted to "system dial-stdio".
	greeting = "HEAD /_ping HTTP/1.1\r\nHost: skein\r\n\r\n"
	marker   = "skein-relay-ready"
	// bootstrap skips the greeting, and runs the next line. It has nothing that fish or csh would quote differently.
	bootstrap = `read -r line; read -r line; read -r line; echo ` + marker + `; echo ` + marker + ` >&2; read -r line; eval "$(printf %b "$line")"`
)

// process is a running ssh.
type process struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Reader
	stderr tail

	loggedIn atomic.Bool
	// needsHeartbeat is false if the user has chosen when ssh gives up on a silent machine.
	needsHeartbeat bool
}

func (m Machine) args(options ...string) []string {
	args := append([]string{"-T"}, options...)
	if m.User != "" {
		args = append(args, "-l", m.User)
	}
	if m.Port != "" {
		args = append(args, "-p", m.Port)
	}
	return append(args, "--", m.Host)
}

// settings returns the user's SSH configuration for the machine, without connecting to it.
func (m Machine) settings(ctx context.Context) map[string]string {
	out, _ := exec.CommandContext(ctx, "ssh", m.args("-G")...).Output() // The login reports a broken configuration.
	settings := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[key] = value
	}
	return settings
}

// patientLogin gives a person two minutes to approve a login, as sshd does: ssh applies its limit for a silent server to the login too.
// After the login, the relay's heartbeat shows a dead machine sooner.
const patientLogin = "ServerAliveCountMax=24"

// optionsFor adds time limits only where the user has set none, since options override the configuration.
func optionsFor(settings map[string]string) []string {
	var options []string
	if settings["connecttimeout"] == "none" {
		options = append(options, "-o", "ConnectTimeout=20")
	}
	// Debian's ssh makes the interval 300 in batch mode, which would hide a dead machine for 15 minutes.
	interval := settings["serveraliveinterval"]
	if interval == "0" || interval == "300" && settings["batchmode"] == "yes" {
		options = append(options, "-o", "ServerAliveInterval=5")
		if settings["serveralivecountmax"] == "3" {
			options = append(options, "-o", patientLogin)
		}
	}
	if settings["remotecommand"] != "" { // ssh refuses a second command.
		options = append(options, "-o", "RemoteCommand=none")
	}
	return options
}

func (m Machine) commandLine(ctx context.Context) ([]string, error) {
	remoteCommand := "sh -c " + shellLine(bootstrap)
	if m.Command != "" {
		line := []string{"sh", "-c", "exec " + m.Command + ` "$@"`, "sh"}
		if m.Port != "" {
			line = append(line, "-p", m.Port)
		}
		return append(line, strings.TrimPrefix(m.User+"@"+m.Host, "@"), remoteCommand), nil
	}
	path, err := exec.LookPath("ssh")
	if err != nil {
		return nil, errors.New("there is no ssh on this computer: install OpenSSH's client")
	}
	line := append([]string{path}, m.args(optionsFor(m.settings(ctx))...)...)
	return append(line, remoteCommand), nil
}

// startSSH starts a process that ends with the context.
func startSSH(ctx context.Context, m Machine, env []string) (*process, error) {
	line, err := m.commandLine(ctx)
	if err != nil {
		return nil, err
	}
	p := &process{cmd: uninterruptible(ctx, line), needsHeartbeat: slices.Contains(line, patientLogin)}
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stderr = &p.stderr
	p.cmd.Cancel = p.terminate
	p.cmd.WaitDelay = 250 * time.Millisecond // A ControlMaster of the user's can keep the pipes open.
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.stdout = bufio.NewReaderSize(stdout, 64<<10)
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start ssh: %w", err)
	}
	context.AfterFunc(ctx, func() {
		_ = p.stdin.Close()
		_ = stdout.Close()
	})
	return p, nil
}

// greet skips what login scripts print. It reports whether a daemon has answered in place of a shell.
func (p *process) greet() (restricted bool, err error) {
	_, _ = io.WriteString(p.stdin, greeting) // If ssh has ended, reading fails too.
	var noise tail
	for {
		line, err := p.stdout.ReadSlice('\n')
		_, _ = noise.Write(line)
		switch {
		case err != nil && err != bufio.ErrBufferFull:
			_, _ = io.WriteString(&p.stderr, noise.String()) // It may name the account to use instead.
			return false, err
		case bytes.HasSuffix(line, []byte(marker+"\n")):
			return false, nil
		case bytes.HasPrefix(line, []byte("Api-Version: ")):
			restricted = true
		case restricted && string(line) == "\r\n":
			return true, nil
		}
	}
}

// wait returns the exit code of ssh and its messages, without those of the login scripts.
func (p *process) wait() (exitCode int, output string) {
	_ = p.stdin.Close()
	_ = p.cmd.Wait() // The exit code says as much.
	output = p.stderr.String()
	if _, later, found := strings.Cut(output, marker); found {
		output = later
	}
	return p.cmd.ProcessState.ExitCode(), output
}

// tail keeps the last 4 KiB of what is written to it.
type tail struct {
	mu   sync.Mutex
	kept []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(0, len(t.kept)-4096):]
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.kept)
}
