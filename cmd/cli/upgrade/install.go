package upgrade

import (
	"cmp"
	"context"
	_ "embed" // node.sh
	"fmt"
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

// installer puts a release on nodes, by SSH or by the administrator's command.
type installer struct {
	release   *Release
	ssh, exec string
	verified  map[File]bool
}

// choose returns the file that a node needs. It changes nothing.
func (i *installer) choose(ctx context.Context, n node) (File, error) {
	if net.ParseIP(n.Address) == nil {
		return File{}, fmt.Errorf("its address %q is not an IP address: leave it out with --skip %s", n.Address, n.ID)
	}
	format := "binary"
	if i.exec == "" {
		out, err := run(ctx, i.remote(ctx, n))
		if err != nil {
			return File{}, fmt.Errorf("%s %s: %w\nLog in as root or as a user of sudo with --ssh 'ssh -l USER', or install another way with --exec", i.ssh, n.Address, err)
		}
		format = out[strings.LastIndexByte(out, '\n')+1:] // after what a login prints
	} else if !regexp.MustCompile(`^\w[\w.-]*$`).MatchString(n.Name) { // a node chooses its name, and the command may pass it to another shell
		return File{}, fmt.Errorf("its name is not a host name: leave it out with --skip %s", n.ID)
	}
	f, err := i.release.file(n.Arch, format)
	if err == nil && !i.verified[f] {
		err = i.release.verify(f)
		i.verified[f] = err == nil
	}
	return f, err
}

func (i *installer) install(ctx context.Context, n node) error {
	f, err := i.choose(ctx, n)
	if err != nil {
		return err
	}
	var cmd *exec.Cmd
	if i.exec != "" {
		cmd = exec.CommandContext(ctx, "sh", "-c", i.exec)
		// Not SKEIN_*, which are a daemon's settings.
		cmd.Env = append(os.Environ(), "NODE_ID="+n.ID, "NODE_NAME="+n.Name, "NODE_ADDRESS="+n.Address, "NODE_ARCH="+n.Arch, "NODE_ROLE="+n.role(),
			"RELEASE_VERSION="+i.release.Version, "RELEASE_BINARY="+i.release.path(f))
	} else {
		in, err := os.Open(i.release.path(f))
		if err != nil {
			return err
		}
		defer in.Close()
		cmd = i.remote(ctx, n, f.SHA256)
		cmd.Stdin = in
	}
	if _, err := run(ctx, cmd); err != nil {
		return fmt.Errorf("install: %w", err)
	}
	return nil
}

// remote runs node.sh on a node, as root.
func (i *installer) remote(ctx context.Context, n node, args ...string) *exec.Cmd {
	line := `$([ "$(id -u)" = 0 ] || echo sudo -n) sh -c`
	for _, word := range append([]string{nodeScript, "skein-upgrade"}, args...) {
		line += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return exec.CommandContext(ctx, "sh", "-c", "exec "+i.ssh+` "$@"`, "sh", n.Address, line)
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
