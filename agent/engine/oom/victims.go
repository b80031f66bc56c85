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

// Run ends spare tasks when the kernel kills a process in them or the machine thrashes, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	// Kills from before this daemon may be months old.
	ofMachine := machineKills()
	tasks := s.observe(nil)
	detector := thrashDetector{isExhausted: isMemoryExhausted, last: readPressure()}

	for {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(watchEvery):
		}

		now := machineKills()
		isThrashing := detector.needsVictim(readPressure())
		if now == ofMachine && !isThrashing {
			continue
		}

		ofMachine = now
		tasks = s.observe(tasks)
		for _, id := range victims(tasks, isThrashing) {
			s.cfg.Logger.Warn("the node has run out of memory: ending a spare task", "task", tasks[id].slot, "thrashing", isThrashing)
			s.ended.Store(tasks[id].taskID, true)
			_ = s.cfg.Supervisor.Signal(ctx, id, int(syscall.SIGKILL)) // It may have ended by itself. If not, the shortage repeats this.
		}
	}
}

// HasEnded reports whether Run has killed a task. The kernel counts no OOM kill for that.
func (s *Service) HasEnded(taskID string) bool {
	_, ended := s.ended.Load(taskID)
	return ended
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
	slot         string
	startedAt    time.Time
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

		task := observed{taskID: r.Task, slot: r.Slot(), startedAt: r.State.StartedAt, kills: meter.Kills(), isSpare: s.isSpare(r.Task) && !hasOwnScore(r)}
		task.hasNewKill = task.kills > before[r.ID].kills
		task.reachedLimit = task.hasNewKill && stats.StrainOf(r.State.Pid).ReachedMemoryLimit
		tasks[r.ID] = task
	}
	return tasks
}

func hasOwnScore(r record.Container) bool { return r.HostConfig.OomScoreAdj != 0 }

// victims leaves out the two tasks of a start-first update. They may be all that their service has, and the update itself will end one.
func victims(tasks map[string]observed, isThrashing bool) (containers []string) {
	inSlot := map[string]int{}
	for _, task := range tasks {
		inSlot[task.slot]++
	}

	// The newest is the least likely to have clients.
	newest := ""
	for id, task := range tasks {
		if !task.isSpare || inSlot[task.slot] > 1 {
			continue
		}

		if task.hasNewKill && !task.reachedLimit {
			containers = append(containers, id)
		}
		if newest == "" || task.startedAt.After(tasks[newest].startedAt) {
			newest = id
		}
	}

	if isThrashing && len(containers) == 0 && newest != "" {
		return []string{newest}
	}
	return containers
}
