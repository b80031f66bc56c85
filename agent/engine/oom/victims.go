package oom

import (
	"context"
	"os"
	"strings"
	"syscall"
	"time"

	"skein/agent/engine/stats"
)

// This file makes an extra replica die as a whole. The kernel kills one process, and a server such as gunicorn replaces that at once. The
// node would stay out of memory, and the task would go on getting requests that it has no worker for.
// memory.oom.group of cgroup v2 will not do: it also ends a task at its own limit.

// largeServiceShare is the part of the node's memory that a service must hold to lose a replica for thrashing. Ending a small queue worker
// would lose its job, and free nothing.
const largeServiceShare = 0.1

// killer remembers the kernel's counts of OOM kills, to tell the new ones.
type killer struct {
	*Service
	detector     thrashDetector
	machineKills string
	tasks        map[string]observed
}

// newKiller ignores the kills so far, which may be months old.
func (s *Service) newKiller() *killer {
	detector := thrashDetector{isExhausted: isMemoryExhausted, last: readPressure()}
	return &killer{Service: s, detector: detector, machineKills: machineKills(), tasks: s.observe(nil)}
}

// endVictims looks at the tasks only if there is a reason to.
func (k *killer) endVictims(ctx context.Context, isThrashing bool) {
	kills := machineKills()
	if kills == k.machineKills && !isThrashing {
		return
	}

	k.machineKills = kills
	k.tasks = k.observe(k.tasks)
	k.chooseAndEnd(ctx, isThrashing)
}

// chooseAndEnd follows the kernel's choice, and makes one of its own only if the kernel has made none.
func (k *killer) chooseAndEnd(ctx context.Context, isThrashing bool) {
	hit := hitByKernel(k.tasks)
	for _, id := range hit {
		k.endTask(ctx, id, "the node has run out of memory")
	}
	if isThrashing && len(hit) == 0 {
		k.relieveThrashing(ctx)
	}
}

func (k *killer) relieveThrashing(ctx context.Context) {
	if id, found := k.takeBuildStep(); found {
		k.cfg.Logger.Warn("the node thrashes: ending a build step", "step", id)
		k.kill(ctx, id)

		// The step does not come back, but the apps stall some more while they read back what it has evicted.
		k.detector.endShortage()
		return
	}

	if id := victimOfThrashing(k.tasks, k.cfg.TotalMemory()); id != "" {
		k.endTask(ctx, id, "the node thrashes")
	}
}

func (k *killer) endTask(ctx context.Context, containerID, cause string) {
	task := k.tasks[containerID]
	k.cfg.Logger.Warn(cause+": ending an extra replica", "task", task.slot)

	k.mu.Lock()
	k.ended[task.taskID] = true
	k.mu.Unlock()

	k.kill(ctx, containerID)
}

func (k *killer) kill(ctx context.Context, containerID string) {
	_ = k.cfg.Supervisor.Signal(ctx, containerID, int(syscall.SIGKILL)) // It may have ended by itself. If not, the shortage finds a victim again.
}

// HasEnded reports whether Run has killed a task. The kernel counts no OOM kill for that.
func (s *Service) HasEnded(taskID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended[taskID]
}

// machineKills changes with each OOM kill on the machine. It spares an idle node a look at every task.
func machineKills() string {
	counters, _ := os.ReadFile("/proc/vmstat")
	_, rest, _ := strings.Cut(string(counters), "\noom_kill ")
	count, _, _ := strings.Cut(rest, "\n")
	return count
}

// observed is a running task.
type observed struct {
	taskID       string
	service      string
	slot         string
	startedAt    time.Time
	memory       int64
	kills        int64
	hasNewKill   bool
	isExtra      bool
	reachedLimit bool // its own
}

// observe returns the running tasks, by the ids of their containers.
func (s *Service) observe(before map[string]observed) map[string]observed {
	tasks := map[string]observed{}
	for _, c := range s.cfg.Containers.All() {
		r := c.Record()
		if r.Task == "" || !r.State.Active() {
			continue
		}
		meter, runs := stats.NewMeter(r.State.Pid)
		if !runs {
			continue
		}

		task := observed{taskID: r.Task, service: r.Config.Labels[serviceLabel], slot: r.Slot(), startedAt: r.State.StartedAt, kills: meter.Kills()}
		_, task.memory = meter.Usage()
		task.isExtra = s.scoreOf(r.Task) != ordinaryScore && !hasOwnScore(r)
		task.hasNewKill = task.kills > before[r.ID].kills
		task.reachedLimit = task.hasNewKill && stats.StrainOf(r.State.Pid).ReachedMemoryLimit
		tasks[r.ID] = task
	}
	return tasks
}

// expendable leaves out the two tasks of a start-first update. They may be all that their service has, and the update itself will end one.
func expendable(tasks map[string]observed) (containers []string) {
	inSlot := map[string]int{}
	for _, task := range tasks {
		inSlot[task.slot]++
	}

	for id, task := range tasks {
		if task.isExtra && inSlot[task.slot] == 1 {
			containers = append(containers, id)
		}
	}
	return containers
}

func hitByKernel(tasks map[string]observed) (containers []string) {
	for _, id := range expendable(tasks) {
		if tasks[id].hasNewKill && !tasks[id].reachedLimit {
			containers = append(containers, id)
		}
	}
	return containers
}

// victimOfThrashing returns the newest extra replica of a large service, which is the least likely to have clients, or "".
func victimOfThrashing(tasks map[string]observed, totalMemory int64) (container string) {
	ofService := map[string]int64{}
	for _, task := range tasks {
		ofService[task.service] += task.memory
	}

	for _, id := range expendable(tasks) {
		isLarge := float64(ofService[tasks[id].service]) >= largeServiceShare*float64(totalMemory)
		if isLarge && (container == "" || tasks[id].startedAt.After(tasks[container].startedAt)) {
			container = id
		}
	}
	return container
}
