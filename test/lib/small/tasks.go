package small

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/agent/engine/stats"
	"skein/runtime/backoff"
)

// This file finds the tasks that were killed. It goes by exit codes and the kernel's counters, which every release has alike.

// task is one that has had a container.
type task struct {
	service   string
	slot      int
	container string
	env       []string
	runs      bool
	// wasKilled includes the loss of one process, which gunicorn and PostgreSQL survive.
	wasKilled bool
	lastError string
	exitCode  int
}

func (t task) name() string { return fmt.Sprint(t.service, ".", t.slot) }

func isFirstReplica(t task) bool { return t.service == "shop_web" && t.slot == 1 }
func isAddedReplica(t task) bool { return t.service == "shop_web" && t.slot > 1 }
func isOneOff(t task) bool       { return strings.HasPrefix(t.service, "shop_web-run-") }

func ofService(name string) func(task) bool {
	return func(t task) bool { return t.service == name }
}

func ofRelease(number int) func(task) bool {
	return func(t task) bool { return slices.Contains(t.env, fmt.Sprint("RELEASE=", number)) }
}

// taskLog remembers tasks, because the manager keeps only the last few of a slot, and a counter goes with its container.
type taskLog struct {
	api         *client.Client
	timeout     time.Duration
	stopPolling context.CancelFunc
	polling     sync.WaitGroup

	mu   sync.Mutex
	byID map[string]task
}

// followTasks reads the tasks now, and each second until finish is called.
func followTasks(ctx context.Context, c Cluster) (*taskLog, error) {
	api, err := client.New(client.WithHost("unix://" + c.Socket))
	if err != nil {
		return nil, err
	}
	l := &taskLog{api: api, timeout: patience * c.Slowdown, byID: map[string]task{}}
	if err := l.read(ctx); err != nil {
		api.Close()
		return nil, err
	}

	ctx, l.stopPolling = context.WithCancel(ctx)
	l.polling.Go(func() {
		for backoff.Sleep(ctx, time.Second*c.Slowdown) == nil {
			_ = l.read(ctx) // A node without memory may not respond. The reading in finish must succeed.
		}
	})
	return l, nil
}

func (l *taskLog) finish(ctx context.Context) error {
	defer l.api.Close()
	l.stopPolling()
	l.polling.Wait()
	return l.read(ctx)
}

func (l *taskLog) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	tasks, err := l.api.TaskList(ctx, client.TaskListOptions{})
	if err != nil {
		return fmt.Errorf("list the tasks: %w", err)
	}
	services, err := l.api.ServiceList(ctx, client.ServiceListOptions{})
	if err != nil {
		return fmt.Errorf("list the services: %w", err)
	}
	names := map[string]string{}
	for _, service := range services.Items {
		names[service.ID] = service.Spec.Name
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range tasks.Items {
		if t.Status.ContainerStatus == nil || names[t.ServiceID] == "" {
			continue
		}
		l.byID[t.ID] = task{
			service:   names[t.ServiceID],
			slot:      t.Slot,
			container: t.Status.ContainerStatus.ContainerID,
			env:       t.Spec.ContainerSpec.Env,
			runs:      t.Status.State == swarm.TaskStateRunning,
			wasKilled: l.byID[t.ID].wasKilled || showsKill(t.Status),
			lastError: t.Status.Err,
			exitCode:  t.Status.ContainerStatus.ExitCode,
		}
	}
	return nil
}

func showsKill(status swarm.TaskStatus) bool {
	if status.State == swarm.TaskStateRunning {
		meter, runs := stats.NewMeter(status.ContainerStatus.PID)
		return runs && meter.Kills() > 0
	}
	return status.State == swarm.TaskStateFailed && status.ContainerStatus.ExitCode == killed
}

// matching sorts by name.
func (l *taskLog) matching(matches func(task) bool) (tasks []task) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, t := range l.byID {
		if matches(t) {
			tasks = append(tasks, t)
		}
	}
	slices.SortFunc(tasks, func(a, b task) int { return strings.Compare(a.name(), b.name()) })
	return tasks
}

func (l *taskLog) running(service string) []task {
	return l.matching(func(t task) bool { return t.service == service && t.runs })
}
