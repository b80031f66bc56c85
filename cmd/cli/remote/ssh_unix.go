//go:build unix

package remote

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

const terminalInput, terminalOutput = "/dev/tty", "/dev/tty"

// uninterruptible returns a command that can use the terminal but outlives Ctrl-C: ssh keeps ignoring a signal that it inherits as ignored.
func uninterruptible(ctx context.Context, line []string) *exec.Cmd {
	return exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", `trap '' INT; exec "$@"`, "sh"}, line...)...)
}

// terminate ends ssh. While that is connecting, it would leave its ProxyCommand behind.
// Later the proxy ends with the connection, which the user's ControlPersist may keep.
func (p *process) terminate() error {
	var proxies []int
	if !p.loggedIn.Load() {
		proxies = childrenOf(p.cmd.Process.Pid)
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	for _, pid := range proxies {
		_ = syscall.Kill(pid, syscall.SIGTERM) // It may have ended by itself.
	}
	return nil
}

func childrenOf(parent int) []int {
	list, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", parent))
	if err != nil {
		list, _ = exec.Command("pgrep", "-P", strconv.Itoa(parent)).Output() // It fails if there are none.
	}
	var children []int
	for word := range strings.FieldsSeq(string(list)) {
		if pid, err := strconv.Atoi(word); err == nil {
			children = append(children, pid)
		}
	}
	return children
}
