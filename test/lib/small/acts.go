package small

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// An act is a step of a case.
type act func(context.Context, *shop) error

// Exit codes.
const (
	rolledBack = 2
	killed     = 137
)

func exitedWith(err error, code int) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == code
}

func scaleTooFar(ctx context.Context, s *shop) error {
	return s.user(ctx, nil, "scale", "--detach", "shop_web=8")
}

func scaleUntilKill(ctx context.Context, s *shop) error {
	if err := scaleTooFar(ctx, s); err != nil {
		return err
	}
	return s.await(ctx, "an OOM kill", func(context.Context) bool {
		return len(s.tasks.matching(func(t task) bool { return t.wasKilled })) > 0
	})
}

// autoscaleTooFar sets a target that no number of replicas meets.
func autoscaleTooFar(ctx context.Context, s *shop) error {
	err := s.user(ctx, nil, "service", "update", "--detach", "shop_web",
		"--label-add", "skein.autoscale.min=1", "--label-add", "skein.autoscale.max=8", "--label-add", "skein.autoscale.memory=10M")
	if err != nil {
		return err
	}

	err = s.await(ctx, "8 replicas", func(ctx context.Context) bool {
		replicas, _ := s.Skein(ctx, nil, "service", "inspect", "--format", "{{.Spec.Mode.Replicated.Replicas}}", "shop_web")
		return replicas == "8\n"
	})
	if err != nil {
		return err
	}
	return s.user(ctx, nil, "decision", "ls")
}

// deployWithoutRoom accepts a rollback: the verdict depends on whether the kernel kills workers of the old task or of the new one.
func deployWithoutRoom(ctx context.Context, s *shop) error {
	err := deploys(1)(ctx, s)
	if exitedWith(err, rolledBack) {
		return nil
	}
	return err
}

func deploys(count int) act {
	return func(ctx context.Context, s *shop) error {
		for i := range count {
			if err := s.user(ctx, []string{fmt.Sprint("RELEASE=", i+2)}, deployArgs("shop")...); err != nil {
				return fmt.Errorf("deploy %d of %d: %w", i+1, count, err)
			}
		}
		return nil
	}
}

func addApp(name string, variables ...string) act {
	return func(ctx context.Context, s *shop) error {
		return s.user(ctx, variables, append(deployArgs(name), "--detach")...)
	}
}

func deployArgs(app string) []string {
	return []string{"deploy", "--yes", "--resolve-image", "never", "--timeout", "10m", "--profile", app, app}
}

// nearlyFullMB is what a nearly full node has available.
const nearlyFullMB = 50

func deployBadRelease(ctx context.Context, s *shop) error {
	err := s.user(ctx, []string{"RELEASE=2", "HOG_AFTER=sleep 2", "HOG_RATE=" + fast}, deployArgs("shop")...)
	if exitedWith(err, rolledBack) {
		return nil
	}
	return errors.Join(errors.New("the release was not rolled back"), err)
}

// leakingRelease has two replicas fill the node in about 30 seconds, once deployFix lets them.
var leakingRelease = []string{"HOG_AFTER=until [ -e /tmp/leak ]; do sleep 1; done", "HOG_RATE=9"}

func deployFix(ctx context.Context, s *shop) error {
	for _, replica := range s.tasks.running("shop_web") {
		if err := s.user(ctx, nil, "exec", replica.container, "/bin/touch", "/tmp/leak"); err != nil {
			return err
		}
	}

	if err := s.awaitAvailable(ctx, manager, nearlyFullMB); err != nil {
		return err
	}
	return s.user(ctx, []string{"RELEASE=2", "HOG_AFTER="}, deployArgs("shop")...)
}

// dockerfile has a step that needs some memory and reads many files for 20 seconds, as a compiler does.
const dockerfile = `FROM debian-python
RUN echo step-$((1+1))-runs; mkfifo /tmp/f; dd if=/dev/zero bs=20M count=1 1<>/tmp/f & \
    end=$(($(date +%s) + 20)); while [ $(date +%s) -lt $end ]; do tar -c /usr 2>/dev/null | cat >/dev/null; done; rm /tmp/f
`

func build(ctx context.Context, s *shop) error {
	if err := os.WriteFile(filepath.Join(s.Dir, "Dockerfile"), []byte(dockerfile), 0o600); err != nil {
		return err
	}

	err := s.user(ctx, nil, "build", "-t", "built", ".")
	// Once the step runs, only a kill makes it fail.
	if exitedWith(err, 1) && strings.Contains(s.output.String(), "step-2-runs") {
		s.commandKilled = true
		return nil
	}
	return err
}

func writeFile(ctx context.Context, s *shop) error {
	return s.user(ctx, nil, "exec", "shop_db", "--", "dd", "if=/dev/zero", "of=/data/dump", "bs=1M", "count=400", "conv=fsync")
}

func copyFile(ctx context.Context, s *shop) error {
	return s.user(ctx, nil, "exec", "shop_db", "--", "cp", "/data/dump", "/data/copy")
}

func addFiveServices(ctx context.Context, s *shop) error {
	if err := addApp("five")(ctx, s); err != nil {
		return err
	}

	return s.await(ctx, "the start of five services", func(context.Context) bool {
		started := map[string]bool{}
		for _, t := range s.tasks.matching(func(t task) bool { return strings.HasPrefix(t.service, "five_") }) {
			started[t.service] = true
		}
		return len(started) == 5
	})
}

// addWorkers adds two workers of 150 MB, whose file names no order.
func addWorkers(ctx context.Context, s *shop) error {
	return s.user(ctx, nil, deployArgs("jobs")...)
}

// replaceBusyWorkers fails unless both old workers finish their jobs.
func replaceBusyWorkers(ctx context.Context, s *shop) error {
	if err := s.user(ctx, []string{"RELEASE=2"}, deployArgs("jobs")...); err != nil {
		return err
	}

	var ended []task
	hasEnded := func(t task) bool { return t.service == "jobs_worker" && ofRelease(1)(t) && !t.runs }
	err := s.await(ctx, "the end of both old workers", func(context.Context) bool {
		ended = s.tasks.matching(hasEnded)
		return len(ended) == 2
	})
	if err != nil {
		return err
	}

	for _, t := range ended {
		if t.exitCode != 0 {
			return fmt.Errorf("%s has not finished its job: exit code %d, error %q", t.name(), t.exitCode, t.lastError)
		}
	}
	return nil
}

// addOnlyReplica adds a service without a volume, whose one process holds so much memory.
func addOnlyReplica(on node, megabytes int) act {
	return func(ctx context.Context, s *shop) error {
		left := s.availableMB(on) - megabytes
		variables := []string{fmt.Sprint("LARGE_MB=", megabytes), "LARGE_ROLE=" + on.role()}
		err := s.user(ctx, variables, "deploy", "--yes", "--resolve-image", "never", "--profile", "large", on.role())
		if err != nil {
			return err
		}

		// The daemon's own memory varies.
		const toleranceMB = 40
		return s.awaitAvailable(ctx, on, left+toleranceMB)
	}
}

// leaveAvailable fills a node with an only replica.
func leaveAvailable(on node, megabytes int) act {
	return func(ctx context.Context, s *shop) error {
		return addOnlyReplica(on, s.availableMB(on)-megabytes)(ctx, s)
	}
}
