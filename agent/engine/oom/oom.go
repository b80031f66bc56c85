// Package oom steers the kernel's OOM killer towards spare tasks, and says what uses the node's memory.
package oom

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"skein/agent/engine/containers"
	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/runtime"
)

const (
	ordinaryScore = "0"
	// spareScore makes a process count as larger by four fifths of the node's memory, which outweighs a large database.
	// Builds and previews have 1000, and so still go first.
	spareScore = "800"

	// maxPasses bounds the pursuit of a task that forks all the time.
	maxPasses = 5
)

// Config of a Service. All members are required.
type Config struct {
	Containers *containers.Table
	Supervisor runtime.Supervisor
	Logger     *slog.Logger
}

// Service keeps the OOM scores of tasks. They are in no record: the agent names the spare tasks again after a restart.
type Service struct {
	cfg Config

	spare sync.Map // task id → bool
	ended sync.Map // the ids of the tasks that Run has killed
	// writing keeps an earlier decision from overwriting a later one.
	writing sync.Mutex
}

// New returns a Service that knows no task.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// MarkSpare notes whether a task is spare. If it runs, its processes get their score in the background.
func (s *Service) MarkSpare(taskID string, spare bool) {
	if before, known := s.spare.Swap(taskID, spare); !known || before != spare {
		go s.apply(taskID)
	}
}

// Forget drops what is noted of a task that is removed.
func (s *Service) Forget(taskID string) {
	s.spare.Delete(taskID)
	s.ended.Delete(taskID)
}

func (s *Service) isSpare(taskID string) bool {
	spare, _ := s.spare.Load(taskID)
	return spare == true
}

// BeforeStart scores the first process of a container that is created, before it can fork or allocate. The caller calls started
// once the container's record says that it runs.
func (s *Service) BeforeStart(ctx context.Context, r record.Container) (started func()) {
	spare := s.isSpare(r.Task)
	if spare && !hasOwnScore(r) {
		// A supervisor that does not answer fails the start too.
		if state, err := s.cfg.Supervisor.State(ctx, r.ID); err == nil {
			s.rescore(state.Pid, ordinaryScore, spareScore)
		}
	}

	return func() {
		if s.isSpare(r.Task) != spare {
			s.apply(r.Task)
		}
	}
}

func (s *Service) apply(taskID string) {
	c := s.cfg.Containers.ByTask(taskID)
	if c == nil {
		return
	}
	r := c.Record()
	if !r.State.Active() || hasOwnScore(r) {
		return
	}

	s.writing.Lock()
	defer s.writing.Unlock()
	from, to := spareScore, ordinaryScore
	if s.isSpare(taskID) {
		from, to = to, from
	}

	// A child that is forked during a pass may inherit the old score.
	changed := true
	for pass := 0; changed && pass < maxPasses; pass++ {
		changed = false
		for _, pid := range kernel.ContainerProcesses(r.ID, r.State.Pid) {
			changed = s.rescore(pid, from, to) || changed
		}
	}
}

// rescore leaves a process alone that has chosen a score of its own.
func (s *Service) rescore(pid int, from, to string) (changed bool) {
	file := "/proc/" + strconv.Itoa(pid) + "/oom_score_adj"
	current, err := os.ReadFile(file)
	if err != nil || strings.TrimSpace(string(current)) != from {
		return false
	}

	err = os.WriteFile(file, []byte(to), 0)
	hasEnded := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
	if err != nil && !hasEnded {
		s.cfg.Logger.Warn("a process of a task keeps its OOM score", "pid", pid, "score", from, "wanted", to, "err", err)
	}
	return err == nil
}
