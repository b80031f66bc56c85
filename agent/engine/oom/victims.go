package oom

import (
	"context"
	"os"
	"strings"
	"syscall"
	"time"

	"skein/agent/engine/record"
	"skein/agent/engine/stats"
	"skein/runtime/aligned"
)

// This file makes a spare task die as a whole. The kernel kills one process, and a server such as gunicorn replaces that at once. The node
// would stay out of memory, and the task would go on getting requests that it has no worker for.
// memory.oom.group of cgroup v2 will not do: it also ends a task at its own limit.

const watchEvery = time.Second

// Run ends the spare tasks in which the kernel kills a process, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	// Kills from before this daemon may be months old.
	ofMachine := machineKills()
	tasks := s.observe(nil)

	for {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(watchEvery):
		}
		now := machineKills()
		if now == ofMachine {
			continue
		}

		ofMachine = now
		tasks = s.observe(tasks)
		for _, id := range victims(tasks) {
			s.cfg.Logger.Warn("the node has run out of memory: ending a spare task of which the kernel has killed a process", "task", tasks[id].slot)
			_ = s.cfg.Supervisor.Signal(ctx, id, int(syscall.SIGKILL)) // It may have ended by itself. If not, the next kill repeats this.
		}
	}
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
	slot         string
	kills        int64
	hasNewKill   bool
	isSpare      bool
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

		task := observed{slot: r.Slot(), kills: meter.Kills(), isSpare: s.isSpare(r.Task) && !hasOwnScore(r)}
		task.hasNewKill = task.kills > before[r.ID].kills
		task.reachedLimit = task.hasNewKill && stats.StrainOf(r.State.Pid).ReachedMemoryLimit
		tasks[r.ID] = task
	}
	return tasks
}

func hasOwnScore(r record.Container) bool { return r.HostConfig.OomScoreAdj != 0 }

// victims leaves out the two tasks of a start-first update. They may be all that their service has, and the update itself will end one.
func victims(tasks map[string]observed) (containers []string) {
	inSlot := map[string]int{}
	for _, task := range tasks {
		inSlot[task.slot]++
	}

	for id, task := range tasks {
		nodeRanOut := task.hasNewKill && !task.reachedLimit
		if nodeRanOut && task.isSpare && inSlot[task.slot] == 1 {
			containers = append(containers, id)
		}
	}
	return containers
}
