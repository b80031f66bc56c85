package chaos

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// A command that a disturbed cluster did not take is tried again, as a person would.
const (
	commandAttempts = 5
	commandPause    = 2 * time.Second
)

// command prepares a call of the command line on the round's console.
func (r *rolloutRound) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.Binary, args...)
	cmd.Dir = r.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "DOCKER_HOST=unix://" + r.console.Socket}
	return cmd
}

// skein runs a command once and writes it into the account. The exit code is -1 if the command did not end in time.
func (r *rolloutRound) skein(ctx context.Context, args ...string) (output string, exitCode int) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	line := "skein " + strings.Join(args, " ")
	r.note("%s$ %s", r.console.Name, line)
	cmd := r.command(ctx, args...)
	printed, err := cmd.CombinedOutput()
	result := "exit status 0"
	if err != nil {
		result = err.Error()
	}
	r.note("%s: %s\n%s", line, result, printed)
	return string(printed), cmd.ProcessState.ExitCode()
}

// query runs a command that changes nothing, and leaves it out of the account.
func (r *rolloutRound) query(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	printed, err := r.command(ctx, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("skein %s: %w: %s", strings.Join(args, " "), err, printed)
	}
	return string(printed), nil
}

// insist runs a command that is safe to repeat until it succeeds.
func (r *rolloutRound) insist(ctx context.Context, args ...string) (output string, err error) {
	err = eventually(ctx, patience, func() error {
		var exitCode int
		output, exitCode = r.skein(ctx, args...)
		if exitCode == 0 {
			return nil
		}
		backoff.Sleep(ctx, commandPause)
		return fmt.Errorf("skein %s exited with %d", strings.Join(args, " "), exitCode)
	})
	return output, err
}

// rollOut runs a command that ends with a verdict, and records that for the judges. It repeats the command only if the cluster has no
// trace of it, so a verdict never gets a second chance.
func (r *rolloutRound) rollOut(ctx context.Context, rollout rules.Rollout, args ...string) (exitCode int) {
	for range commandAttempts {
		before := r.listDeploys(ctx)
		_, exitCode = r.skein(ctx, args...)
		if exitCode != 1 || r.listDeploys(ctx) != before {
			break
		}
		backoff.Sleep(ctx, commandPause)
	}
	rollout.ExitCode = exitCode
	r.record(func(seen *rules.Round) { seen.Rollouts = append(seen.Rollouts, rollout) })
	return exitCode
}

func (r *rolloutRound) listDeploys(ctx context.Context) (ids string) {
	err := eventually(ctx, patience, func() (err error) {
		ids, err = r.query(ctx, "deploy", "ls", "-q")
		return err
	})
	r.require(rules.Works, err)
	return ids
}

// eventually is [within] at a pace that leaves the processor to the cluster.
func eventually(ctx context.Context, limit time.Duration, check func() error) error {
	_, err := within(ctx, limit, func() error {
		err := check()
		if err != nil {
			backoff.Sleep(ctx, 500*time.Millisecond)
		}
		return err
	})
	return err
}
