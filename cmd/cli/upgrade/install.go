package upgrade

import (
	"cmp"
	"context"
	_ "embed" // node.sh
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"skein/manager/api/printable"
)

//go:embed node.sh
var nodeScript string

// A Target is the machine of one node.
type Target interface {
	// Format returns how Skein is installed there: "binary", "deb" or "rpm".
	Format(ctx context.Context) (string, error)
	// Install puts a file of that format in the place of Skein, and restarts the daemon.
	Install(ctx context.Context, file Package) error
}

// Package is a file of a release on this computer.
type Package struct{ Path, SHA256, Version string }

// Shell is a Target that runs a command as root, and returns its output.
type Shell func(ctx context.Context, stdin io.Reader, command ...string) (string, error)

// Format implements Target.
func (s Shell) Format(ctx context.Context) (string, error) {
	out, err := s.runScript(ctx, nil)
	out = strings.TrimSpace(out)
	return out[strings.LastIndexByte(out, '\n')+1:], err // after what a login prints
}

// Install implements Target.
func (s Shell) Install(ctx context.Context, file Package) error {
	return s.upload(ctx, file.Path, file.SHA256)
}

// InstallFirst installs a "deb" or an "rpm" on a machine that does not have Skein yet.
func (s Shell) InstallFirst(ctx context.Context, file Package, format string) error {
	return s.upload(ctx, file.Path, file.SHA256, format)
}

func (s Shell) upload(ctx context.Context, path string, args ...string) error {
	content, err := os.Open(path)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = s.runScript(ctx, content, args...)
	return err
}

func (s Shell) runScript(ctx context.Context, stdin io.Reader, args ...string) (string, error) {
	return s(ctx, stdin, append([]string{"sh", "-c", nodeScript, "skein-upgrade"}, args...)...)
}

// ownCommand is the Target of --exec.
type ownCommand struct {
	command string
	node    node
}

func (ownCommand) Format(context.Context) (string, error) { return "binary", nil }

func (c ownCommand) Install(ctx context.Context, file Package) error {
	n := c.node
	cmd := exec.CommandContext(ctx, "sh", "-c", c.command)
	// Not SKEIN_*, which are a daemon's settings.
	cmd.Env = append(os.Environ(), "NODE_ID="+n.ID, "NODE_NAME="+n.Name, "NODE_ADDRESS="+n.Address, "NODE_ARCH="+n.Arch, "NODE_ROLE="+n.role(),
		"RELEASE_VERSION="+file.Version, "RELEASE_BINARY="+file.Path)
	_, err := run(ctx, cmd)
	return err
}

func (u *Upgrade) hasOwnCommand() bool { return u.ssh != "" || u.exec != "" }

func (u *Upgrade) targetOf(ctx context.Context, cluster Cluster, n node) (Target, error) {
	switch {
	case !u.hasOwnCommand():
		return cluster.Target(ctx, n.ID, "")
	case net.ParseIP(n.Address) == nil:
		return nil, fmt.Errorf("its address %q is not an IP address: leave it out with --skip %s", n.Address, n.ID)
	case u.ssh != "":
		return cluster.Target(ctx, n.ID, u.ssh)
	case !regexp.MustCompile(`^\w[\w.-]*$`).MatchString(n.Name): // a node chooses its name, and the command may pass it to another shell
		return nil, fmt.Errorf("its name is not a host name: leave it out with --skip %s", n.ID)
	}
	return ownCommand{command: u.exec, node: n}, nil
}

// prepare returns the machine of a node and the file that it needs. It changes nothing there.
func (u *Upgrade) prepare(ctx context.Context, cluster Cluster, n node) (Target, Package, error) {
	limited, cancel := context.WithTimeout(ctx, u.Timeout)
	defer cancel()
	target, err := u.targetOf(limited, cluster, n)
	if err != nil {
		return nil, Package{}, err
	}
	format, err := target.Format(limited)
	if err != nil {
		return nil, Package{}, err
	}
	path, sum, err := u.Release.Package(ctx, n.Arch, format)
	return target, Package{Path: path, SHA256: sum, Version: u.Release.Version}, err
}

func (u *Upgrade) install(ctx context.Context, cluster Cluster, n node) error {
	target, file, err := u.prepare(ctx, cluster, n)
	if err != nil {
		return err
	}
	if err := cluster.BeforeRestart(ctx, n.ID); err != nil {
		return err
	}
	if err := target.Install(ctx, file); err != nil {
		return fmt.Errorf("install: %w", err)
	}
	return nil
}

// run returns the end of a command's output; an error has the end of its complaints.
func run(ctx context.Context, cmd *exec.Cmd) (string, error) {
	var stdout, stderr tail
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, time.Second
	if err := cmd.Run(); err != nil && err != exec.ErrWaitDelay { // which is a success whose child lives on
		return "", fmt.Errorf("%w: %s", cmp.Or(ctx.Err(), err), printable.Text(cmp.Or(stderr.String(), stdout.String(), "no output")))
	}
	return stdout.String(), nil
}

// tail keeps the last 4 KiB of what is written to it.
type tail struct{ kept []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(0, len(t.kept)-4096):]
	return len(p), nil
}

func (t *tail) String() string {
	return strings.TrimSpace(strings.ReplaceAll(string(t.kept), "\r\n", "\n"))
}
