// Package remote reaches a machine by the user's own ssh, so that agents, jump hosts and hardware keys work as they do in a shell.
package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/docker/cli/cli/connhelper/commandconn"

	"skein/manager/api/printable"
)

// Machine is where ssh logs in.
type Machine struct {
	User, Host, Port string
	Socket           string // of its daemon; empty: the usual one
}

// Parse reads [ssh://][USER@]HOST[:PORT][/SOCKET].
func Parse(text string) (Machine, error) {
	u, err := url.Parse("ssh://" + strings.TrimPrefix(text, "ssh://"))
	if err != nil || u.Hostname() == "" || strings.HasPrefix(u.Hostname(), "-") || u.RawQuery != "" || u.Fragment != "" {
		return Machine{}, fmt.Errorf("%.100q is no machine: want USER@HOST, USER@HOST:PORT or a name of your SSH configuration", text)
	}
	if _, has := u.User.Password(); has {
		return Machine{}, fmt.Errorf("machine %s: ssh takes no password here: use a key", u.Hostname())
	}
	return Machine{User: u.User.Username(), Host: u.Hostname(), Port: u.Port(), Socket: strings.TrimSuffix(u.Path, "/")}, nil
}

// String leaves out the socket.
func (m Machine) String() string {
	text := strings.TrimSuffix(net.JoinHostPort(m.Host, m.Port), ":")
	if m.User != "" {
		text = url.User(m.User).String() + "@" + text
	}
	return text
}

func (m Machine) args(options ...string) []string {
	args := append([]string{"-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=5"}, options...)
	if m.User != "" {
		args = append(args, "-l", m.User)
	}
	if m.Port != "" {
		args = append(args, "-p", m.Port)
	}
	return append(args, "--", m.Host)
}

// maxControlPath is what macOS takes, less the suffix under which ssh makes the socket.
const maxControlPath = 103 - 17

// line returns the arguments of ssh for a command. All commands share one login: each would cost a touch of the key, and ufw may limit them.
func (m Machine) line(command ...string) []string {
	var share []string
	home, _ := os.UserHomeDir()
	dir := filepath.Join(home, ".ssh")
	if _, err := os.Stat(dir); err == nil && runtime.GOOS != "windows" && len(dir)+len("/skein-")+40 <= maxControlPath {
		share = []string{"-o", "ControlMaster=auto", "-o", `ControlPath="` + dir + `/skein-%C"`, "-o", "ControlPersist=30"}
	}
	var words []string
	for _, word := range command {
		words = append(words, "'"+strings.ReplaceAll(word, "'", `'\''`)+"'")
	}
	return append(m.args(share...), strings.Join(words, " "))
}

// dialScript names the socket, since the account may have a context of its own. A machine without skein may run Docker.
const dialScript = `command -v skein >/dev/null || exec docker ${1:+--host=unix://$1} system dial-stdio; ` +
	`host=${1:+unix://$1}; host=${host:-${SKEIN_HOST:-${DOCKER_HOST:-unix:///run/skein/skein.sock}}}; socket=${host#unix://}; ` +
	`if [ -S "$socket" ] && [ ! -w "$socket" ] && sudo -n true 2>/dev/null; then exec sudo -n "$(command -v skein)" -H "$host" system dial-stdio; fi; ` +
	`exec skein -H "$host" system dial-stdio`

// Dial connects to the machine's daemon.
func (m Machine) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return commandconn.New(ctx, "ssh", m.line("sh", "-c", dialScript, "sh", m.Socket)...)
}

// HostName is what ssh makes of the machine's name, by the user's configuration.
func (m Machine) HostName(ctx context.Context) string {
	out, _ := exec.CommandContext(ctx, "ssh", m.args("-G")...).Output() // else it is the name itself
	for line := range strings.Lines(string(out)) {
		if name, ok := strings.CutPrefix(line, "hostname "); ok {
			return strings.TrimSpace(name)
		}
	}
	return m.Host
}

// Exit codes of ssh itself, and of asRoot.
const (
	exitSSH    = 255
	exitNoRoot = 77
)

const asRoot = `set -- env "SSH_CONNECTION=$SSH_CONNECTION" "$@"; [ "$(id -u)" != 0 ] || exec "$@"; sudo -n true || exit 77; exec sudo -n "$@"`

// Run runs a command as root, and returns its output.
func (m Machine) Run(ctx context.Context, stdin io.Reader, command ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "ssh", m.line(append([]string{"sh", "-c", asRoot, "sh"}, command...)...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdin, &stdout, &stderr, time.Second
	err := cmd.Run()
	said := printable.Text(strings.TrimSpace(strings.ReplaceAll(stderr.String()[max(0, stderr.Len()-2000):], "\r", "")))
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // the shared login lives on
		return stdout.String(), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("there is no ssh on this computer: install OpenSSH's client")
	case cmd.ProcessState.ExitCode() == exitSSH:
		return "", fmt.Errorf("ssh failed: %s\n  Make \"ssh ssh://%s\" work first: check the address, and add your key there with ssh-copy-id", said, m)
	case cmd.ProcessState.ExitCode() == exitNoRoot:
		return "", fmt.Errorf("the account cannot become root: %s\n  Log in as root, or allow it sudo without a password: USER ALL=(ALL) NOPASSWD:ALL in /etc/sudoers.d/skein", said)
	}
	return "", errors.New(cmp.Or(said, err.Error()))
}
