package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// cleanupLimit is how long a step that was told to end may take to remove its cluster.
const cleanupLimit = 2 * time.Minute

// execute runs a step with its output in a log. It returns nil if the step has passed.
func execute(ctx context.Context, st step, env []string, logPath string) error {
	log, err := os.Create(logPath)
	if err != nil {
		return err
	}
	defer log.Close()
	header := fmt.Sprintf("export %s\n%s\n\n", strings.Join(env, " "), st.command)
	if _, err := io.WriteString(log, header); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", st.command)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout = log
	cmd.Stderr = log
	// Neither bash nor "go run" passes a signal on, so it goes to the whole group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return endGroup(cmd.Process.Pid) }
	err = cmd.Run()
	// The programs of test/soak exit with 0 when they are told to end, so that exit code proves nothing.
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	output, err := os.ReadFile(logPath)
	if err != nil {
		return err
	}
	output = bytes.TrimPrefix(output, []byte(header))
	for _, text := range st.evidence {
		if !bytes.Contains(output, []byte(text)) {
			return fmt.Errorf("its output lacks %q", text)
		}
	}
	return nil
}

// endGroup asks the processes of a step to end, and kills those that are left after cleanupLimit.
func endGroup(leader int) error {
	if err := syscall.Kill(-leader, syscall.SIGTERM); err != nil {
		return err
	}
	// They are not all our children, so there is no event to wait for.
	for end := time.Now().Add(cleanupLimit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if errors.Is(syscall.Kill(-leader, 0), syscall.ESRCH) {
			return nil
		}
	}
	return syscall.Kill(-leader, syscall.SIGKILL)
}
