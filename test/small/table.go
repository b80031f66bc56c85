// Package small plays what happens to a shop of PostgreSQL and gunicorn on machines with 1 GB of memory. test/apps runs the table on
// development nodes, and test/vm its first case in a guest.
package small

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
)

// The size of each node.
const (
	MemoryMiB = 1000
	DiskMiB   = 2048
)

// A Case is something that a user does to the running shop.
type Case struct {
	Name string
	// Workers are the nodes beside the manager.
	Workers int
	// Fits says that Skein must not warn of memory. Otherwise it must.
	Fits bool
	// LosesNoRequest is set where nothing has to run out.
	LosesNoRequest bool

	databaseMB int
	replicas   int      // of the shop, before the act
	variables  []string // of the Compose file
	act        func(context.Context, *shop) error
}

// Table has all cases.
var Table = []Case{
	{Name: "scale", databaseMB: 250, replicas: 1, act: scaleTooFar},
	{Name: "autoscale", databaseMB: 250, replicas: 1, act: autoscaleTooFar},
	{Name: "start-first", databaseMB: 250, replicas: 1, variables: []string{"WORKER_MB=180"}, act: deployWithoutRoom},
	{Name: "second-app", Workers: 1, Fits: true, LosesNoRequest: true, databaseMB: 550, replicas: 2, variables: []string{"DB_ROLE=worker"}, act: addApp("blog", "WORKER_MB=220")},
	{Name: "leak", Fits: true, databaseMB: 250, replicas: 2, act: addApp("leak")},
	{Name: "twenty-deploys", Fits: true, LosesNoRequest: true, databaseMB: 250, replicas: 1, variables: []string{"CACHE_MB=210"}, act: deploys(20)},
}

func scaleTooFar(ctx context.Context, s *shop) error {
	return s.user(ctx, nil, "scale", "--detach", "shop_web=8")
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
	const rolledBack = 2
	err := deploys(1)(ctx, s)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == rolledBack {
		return nil
	}
	return err
}

func deploys(count int) func(context.Context, *shop) error {
	return func(ctx context.Context, s *shop) error {
		for i := range count {
			if err := s.user(ctx, []string{fmt.Sprint("RELEASE=", i+2)}, deployArgs("shop")...); err != nil {
				return fmt.Errorf("deploy %d of %d: %w", i+1, count, err)
			}
		}
		return nil
	}
}

func addApp(name string, variables ...string) func(context.Context, *shop) error {
	return func(ctx context.Context, s *shop) error {
		return s.user(ctx, variables, append(deployArgs(name), "--detach")...)
	}
}

func deployArgs(app string) []string {
	return []string{"deploy", "--yes", "--resolve-image", "never", "--timeout", "10m", "--profile", app, app}
}

// Result is what the shop's visitors and its database have seen.
type Result struct {
	Requests, Failed int
	DatabaseRestarts int
	// Warned says that Skein has named the memory that is needed, and what is available.
	Warned bool
	// Err says that the user's command has failed, or had no effect.
	Err error
	// Output is what the user's commands have printed.
	Output string
}

func (r Result) String() string {
	return fmt.Sprintf("%d of %d requests failed, %d restarts of the database, warned: %v", r.Failed, r.Requests, r.DatabaseRestarts, r.Warned)
}

// Judge returns what is wrong with the result of a case.
func (c Case) Judge(r Result) error {
	faults := []error{r.Err}
	if r.DatabaseRestarts > 0 {
		faults = append(faults, errors.New("the database was killed"))
	}
	if r.Warned == c.Fits {
		faults = append(faults, fmt.Errorf("warned: %v, although it fits: %v", r.Warned, c.Fits))
	}
	if r.Failed == r.Requests || c.LosesNoRequest && r.Failed > 0 {
		faults = append(faults, fmt.Errorf("%d of %d requests failed", r.Failed, r.Requests))
	}
	return errors.Join(faults...)
}
