package remote

import (
	"context"
	"os/exec"
	"syscall"
)

const terminalInput, terminalOutput = "CONIN$", "CONOUT$"

// uninterruptible returns a command that can use the console but outlives Ctrl-C, which a new process group does not get.
func uninterruptible(ctx context.Context, line []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
	return cmd
}

func (p *process) terminate() error { return p.cmd.Process.Kill() }
