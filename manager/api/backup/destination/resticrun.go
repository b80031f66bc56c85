package destination

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"
)

const (
	maxComplaint = 2000 // bytes of what restic says

	// interruptGrace is how long an interrupted restic has to remove its lock before it is killed.
	interruptGrace = 10 * time.Second

	// exitIncomplete is restic's exit code when it has made a snapshot that lacks files.
	exitIncomplete = 3
)

// call is one run of restic.
type call struct {
	args []string
	dir  string
	in   io.Reader
	out  io.Writer
	lock lockKind
	// cached allows the node's cache. Restores go without it: a verification must prove that the repository has the data, not the cache.
	cached bool
	// disguise is what restic sees of this machine. A call that takes a lock gets one by itself.
	disguise disguise
}

// disguise changes what restic takes for its machine, by which it signs its own lock and judges those of others.
type disguise struct {
	hostname      string // empty: the machine's
	hideProcesses bool
}

// run runs restic once. Calls that take a lock go through runLocking.
func (r *Restic) run(ctx context.Context, c call) error {
	if err := NeedRestic(); err != nil {
		return err
	}
	cacheArgs, releaseCache := r.openCache(c.cached)
	defer releaseCache()

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	complaint := &Tail{Limit: maxComplaint}
	cmd := r.command(ctx, c, cacheArgs)
	cmd.Stderr = complaint
	if c.in != nil {
		if err := feed(cmd, c.in, stop); err != nil {
			return err
		}
	}

	var err error
	if c.lock == noLock {
		err = runTied(cmd, c.disguise)
	} else {
		err = r.runRecorded(cmd)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, exec.ErrWaitDelay):
		return nil // restic has succeeded, and a helper such as ssh still has its output open
	}
	err = fmt.Errorf("restic %s: %w: %q", c.args[0], err, complaint)
	if tooOld := checkResticVersion(ctx); tooOld != nil {
		return fmt.Errorf("%w (%w)", tooOld, err)
	}
	return err
}

func (r *Restic) command(ctx context.Context, c call, cacheArgs []string) *exec.Cmd {
	limitKiB := (r.Limit + 1023) / 1024
	args := append([]string{"--quiet", "--limit-upload", strconv.FormatInt(limitKiB, 10)}, cacheArgs...)
	if c.lock == noLock {
		// Reading then works in a read-only repository, and whatever locks it has.
		args = append(args, "--no-lock")
	}
	cmd := exec.CommandContext(ctx, "restic", append(args, c.args...)...)
	// The repository is not an argument, because it may hold a password.
	cmd.Env = slices.Concat(os.Environ(), r.Env, []string{"RESTIC_REPOSITORY=" + r.Repository})
	cmd.Dir = c.dir
	cmd.Stdout = c.out
	if c.lock != noLock {
		// A killed restic leaves its lock behind. One without a lock has nothing to clean up, and is killed at once.
		cmd.Cancel = func() error { return interrupt(cmd.Process) }
		cmd.WaitDelay = interruptGrace
	}
	return cmd
}

func interrupt(p *os.Process) error {
	if err := p.Signal(os.Interrupt); err != nil {
		return p.Kill() // Windows has no such signal
	}
	return nil
}

// feed copies content to a command's input, and calls stop if the content breaks off.
func feed(cmd *exec.Cmd, content io.Reader, stop context.CancelCauseFunc) error {
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		if _, err := io.Copy(ignoringErrors{in}, content); err != nil {
			// The input stays open until restic has ended: at its end restic would store the part for the whole.
			stop(err)
			return
		}
		in.Close()
	}()
	return nil
}

// ignoringErrors leaves it to restic to say why it reads no more.
type ignoringErrors struct{ w io.Writer }

func (i ignoringErrors) Write(p []byte) (int, error) {
	_, _ = i.w.Write(p)
	return len(p), nil
}

// exitCode returns the code with which restic has failed, or 0 if err is of another kind.
func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}
