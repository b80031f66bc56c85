// Package oom steers the kernel's OOM killer towards extra replicas, ends them or a build step when the machine thrashes, and says what
// uses the node's memory.
package oom

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/runtime"
	"skein/runtime/aligned"
)

// Config of a Service. All members are required but TotalMemory and MemoryGroup.
type Config struct {
	Containers  *containers.Table
	Supervisor  runtime.Supervisor
	MountPoints func(record.Container) []container.MountPoint
	// TotalMemory returns the bytes that the node's containers share, or 0 if that is unknown.
	TotalMemory func() int64
	// MemoryGroup returns the cgroup whose limit that is, or "" if it is the machine's memory.
	MemoryGroup func() string
	Logger      *slog.Logger
}

// Service keeps the OOM scores of tasks. They are in no record: the agent names the extra replicas again after a restart.
type Service struct {
	cfg  Config
	wake chan struct{}

	outsiderScan outsiderScan // only Run uses it

	mu sync.Mutex
	// These four are by task id.
	statefulness map[string]api.Statefulness
	extra        map[string]bool // has only the extra replicas
	unscored     map[string]bool // Run has yet to write their scores
	ended        map[string]bool // Run has killed them
	extraScore   int
	arrivals     arrivals
	buildSteps   []*buildStep // the oldest first
	// lastShortage is the last reading at which the machine thrashed, and had a victim to end.
	lastShortage time.Time
}

// New returns a Service that knows no task.
func New(cfg Config) *Service {
	if cfg.TotalMemory == nil {
		cfg.TotalMemory = func() int64 { return 0 }
	}
	if cfg.MemoryGroup == nil {
		cfg.MemoryGroup = func() string { return "" }
	}

	return &Service{
		cfg:          cfg,
		wake:         make(chan struct{}, 1),
		statefulness: map[string]api.Statefulness{},
		extra:        map[string]bool{},
		unscored:     map[string]bool{},
		ended:        map[string]bool{},
		extraScore:   maxExtraScore,
		arrivals:     newArrivals(),
	}
}

// Rank notes what the leader says of a task. If it runs, its processes get their score in the background.
func (s *Service) Rank(a *api.Assignment) {
	s.mu.Lock()
	defer s.mu.Unlock()

	_, isKnown := s.statefulness[a.TaskId]
	if !isKnown {
		s.arrivals.add(a, time.Now())
	}

	s.statefulness[a.TaskId] = a.Statefulness
	if isKnown && s.extra[a.TaskId] == a.ExtraReplica {
		return
	}

	if a.ExtraReplica {
		s.extra[a.TaskId] = true
	} else {
		delete(s.extra, a.TaskId)
	}
	s.unscored[a.TaskId] = true
	s.wakeRun()
}

// Forget drops what is noted of a task that is removed.
func (s *Service) Forget(taskID string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.statefulness, taskID)
	delete(s.extra, taskID)
	delete(s.ended, taskID)
	s.arrivals.forget(taskID)
}

func (s *Service) wakeRun() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run keeps the scores current and ends victims, until ctx is done. A node without a possible victim is not watched.
func (s *Service) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}

		if s.hasPossibleVictim() {
			s.watch(ctx)
		}
		s.writeScores()
	}
}

func (s *Service) hasPossibleVictim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.extra)+len(s.buildSteps) > 0
}

// watch is Run while there is a possible victim.
func (s *Service) watch(ctx context.Context) {
	killer := s.newKiller()
	measured := s.adjustExtraScore()
	pause := watchEvery

	for s.hasPossibleVictim() {
		s.writeScores()

		hasStalled := false
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
			pause = watchEvery
		case <-aligned.After(pause):
			now := readPressure()
			hasStalled = now.stalled > killer.detector.last.stalled
			isVictimDue := killer.detector.needsVictim(now)
			if killer.detector.isThrashing {
				s.noteThrashing(now.at, s.observe(nil))
			}
			killer.endVictims(ctx, isVictimDue)
			pause = killer.detector.pause()
		}

		if measured.isStale(time.Now(), hasStalled || s.hasUnmeasuredArrival()) {
			measured = s.adjustExtraScore()
		}
	}
}

func (s *Service) hasUnmeasuredArrival() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.arrivals.unmeasured
}
