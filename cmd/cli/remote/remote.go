// Package remote reaches a machine by the user's own ssh, so that agents, jump hosts and hardware keys work as they do in a shell.
package remote

import (
	"cmp"
	"context"
	_ "embed" // dial.sh
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
)

// Machine is where ssh logs in.
type Machine struct {
	User, Host, Port string
	Socket           string // of its daemon; empty: the usual one
	Command          string // a shell command that takes the place of ssh; empty: ssh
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

// HostName is what ssh makes of the machine's name, by the user's configuration.
func (m Machine) HostName(ctx context.Context) string {
	return cmp.Or(m.settings(ctx)["hostname"], m.Host)
}

// DirectAddress returns the host and port to which ssh connects. Both are empty if it goes through a jump host or another command,
// because the name may then mean something else here than there.
func (m Machine) DirectAddress(ctx context.Context) (host, port string) {
	settings := m.settings(ctx)
	if m.Command != "" || settings["proxyjump"] != "" || settings["proxycommand"] != "" {
		return "", ""
	}
	return settings["hostname"], settings["port"]
}

// Login logs in, unless this process has a login there already. Dial and Run do so by themselves.
func (m Machine) Login(ctx context.Context) error {
	_, err := m.login(ctx)
	return err
}

// SharesLogin logs in, and reports whether that login carries any number of connections. That of a restricted key carries one.
func (m Machine) SharesLogin(ctx context.Context) bool {
	l, err := m.login(ctx)
	return err == nil && l.relay != nil
}

//go:embed dial.sh
var dialScript string

// Dial connects to the machine's daemon: Skein's, or else Docker's. If that does not run, the first Read says so.
// The connection has CloseWrite, and outlives the context.
func (m Machine) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return m.dial(ctx, "skein")
}

// DialDocker is like Dial, but reaches Docker also where Skein is installed.
func (m Machine) DialDocker(ctx context.Context, _, _ string) (net.Conn, error) {
	return m.dial(ctx, "docker")
}

func (m Machine) dial(ctx context.Context, program string) (net.Conn, error) {
	command := []string{"sh", "-c", dialScript, "sh", program, m.Socket}
	c, err := m.dialOnce(ctx, command)
	if errors.Is(err, ErrConnectionLost) {
		// The login had died unnoticed, as in a reboot. No request has been sent yet, so trying again is safe.
		return m.dialOnce(ctx, command)
	}
	return c, err
}

func (m Machine) dialOnce(ctx context.Context, command []string) (net.Conn, error) {
	for {
		l, err := m.login(ctx)
		if err != nil {
			return nil, err
		}
		if l.relay != nil {
			c, err := l.relay.open(ctx, command)
			if err != nil {
				return nil, err
			}
			return c, nil
		}
		// The login of a restricted key serves one caller. The others make their own.
		if l.retire() {
			return l.direct, nil
		}
	}
}

// exitNoRoot is the exit code of asRoot for an account without sudo.
const exitNoRoot = 77

const asRoot = `set -- env "SSH_CONNECTION=$SSH_CONNECTION" "$@"; [ "$(id -u)" != 0 ] || exec "$@"; sudo -n true || exit 77; exec sudo -n "$@"`

// Run runs a command as root, and returns its output. It never starts the command twice.
// When the context ends, the command loses its input and output but is not killed: it may be a package manager.
func (m Machine) Run(ctx context.Context, stdin io.Reader, command ...string) (string, error) {
	l, err := m.liveLogin(ctx)
	if err != nil {
		return "", err
	}
	if l.relay == nil {
		return "", m.restrictedKeyError()
	}
	c, err := l.relay.open(ctx, append([]string{"sh", "-c", asRoot, "sh"}, command...))
	if err != nil {
		return "", err
	}
	output, err := exchange(ctx, c, stdin)
	if exit, ok := errors.AsType[*exitError](err); ok && exit.code == exitNoRoot {
		return "", fmt.Errorf("the account cannot become root: %w\n  Log in as root, or allow it sudo without a password: USER ALL=(ALL) NOPASSWD:ALL in /etc/sudoers.d/skein", err)
	}
	return output, err
}

// exchange sends a command its input, if any, reads all its output, and closes the connection.
func exchange(ctx context.Context, c *conn, stdin io.Reader) (string, error) {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	inputFailure := make(chan error, 1)
	go func() {
		defer c.CloseWrite()
		if stdin == nil {
			return
		}
		// A closed pipe means that the command has ended without reading everything, which it may.
		if _, err := io.Copy(c, stdin); err != nil && !errors.Is(err, io.ErrClosedPipe) {
			inputFailure <- err
		}
	}()
	output, err := io.ReadAll(c)
	if len(inputFailure) > 0 {
		err = <-inputFailure
	}
	if err != nil {
		return "", cmp.Or(ctx.Err(), err)
	}
	return string(output), nil
}

func (m Machine) restrictedKeyError() error {
	return fmt.Errorf("your key for %s may only reach the daemon: use one without command= in authorized_keys", m)
}
