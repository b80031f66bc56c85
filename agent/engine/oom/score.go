package oom

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/stats"
	"skein/manager/api"
	"skein/manager/api/volume"
)

// This file chooses the score of extra replicas. The kernel kills the process with the highest sum of its score and its memory, in
// thousandths of the node's. So the score must outweigh the largest database. Each point beyond that lets a leak elsewhere take the extra
// replicas with it.

const (
	ordinaryScore = 0
	minExtraScore = 300
	// maxExtraScore stays below the 1000 of builds and previews, which go first.
	maxExtraScore = 800
	// scoreMargin lets a database grow between two measurements.
	scoreMargin = 100
	// scoreStep keeps changes rare, since each is written to every process of every extra replica.
	scoreStep = 50

	// measureEvery is for a node on which nothing waits for memory, and no replica arrives.
	measureEvery = 10 * time.Second
	// containersPerPause bounds the cost: a node that runs more pauses that much longer. On so large a node, shares change slowly.
	containersPerPause = 50
)

// nextExtraScore returns the score that follows the current one. The sizes are in bytes.
func nextExtraScore(current int, protected, total int64) int {
	if total <= 0 {
		return maxExtraScore
	}

	needed := int(protected*1000/total) + scoreMargin
	needed = min(max(needed, minExtraScore), maxExtraScore)
	if needed > current-scoreStep/2 && needed < current+scoreStep {
		return current
	}

	// Rounding down leaves half the margin, and the replica's own memory adds to that.
	return needed / scoreStep * scoreStep
}

// measurement is one look at the node's containers.
type measurement struct {
	at         time.Time
	containers int // that ran

	// In bytes. Global services, standalone containers and processes outside Skein count as only replicas.
	largestDatabase, largestOnlyReplica int64
}

func (m measurement) isStale(now time.Time, isUrgent bool) bool {
	pause := measureEvery
	if isUrgent {
		pause = watchEvery
	}

	pause *= time.Duration(1 + m.containers/containersPerPause)
	return now.Sub(m.at).Round(watchEvery) >= pause
}

// adjustExtraScore measures the node, and leaves a new score to writeScores.
func (s *Service) adjustExtraScore() measurement {
	s.mu.Lock()
	withOnlyReplicas := s.arrivals.unmeasured || s.arrivals.areRecent(time.Now())
	s.mu.Unlock()

	total := s.cfg.TotalMemory()
	m := s.measure(withOnlyReplicas, total)

	s.mu.Lock()
	defer s.mu.Unlock()
	protected := m.largestDatabase
	if withOnlyReplicas {
		protected = max(protected, s.arrivals.protect(m.largestOnlyReplica, m.at))
	}

	if next := nextExtraScore(s.extraScore, protected, total); next != s.extraScore {
		s.extraScore = next
		maps.Copy(s.unscored, s.extra)
	}
	return m
}

func (s *Service) measure(withOnlyReplicas bool, total int64) measurement {
	m := measurement{at: time.Now()}
	if withOnlyReplicas {
		m.largestOnlyReplica = s.outsiderScan.largest(s.outsiders(), total, m.at)
	}

	for _, c := range s.cfg.Containers.All() {
		r := c.Record()
		if !r.State.Active() {
			continue
		}
		m.containers++

		// A preview's database is meant to go first.
		yields := r.HostConfig.OomScoreAdj >= minExtraScore || s.scoreOf(r.Task) != ordinaryScore
		statefulness := s.statefulnessOf(r.Task)
		switch {
		case yields:
		case isDatabase(statefulness, s.cfg.MountPoints(r)):
			m.largestDatabase = max(m.largestDatabase, memoryOf(r.State.Pid))
		case withOnlyReplicas && statefulness != api.Statefulness_STATEFUL_NEVER:
			m.largestOnlyReplica = max(m.largestOnlyReplica, memoryOf(r.State.Pid))
		}
	}
	return m
}

// memoryOf is 0 for a container that has ended.
func memoryOf(firstPid int) int64 {
	meter, _ := stats.NewMeter(firstPid)
	_, bytes := meter.Usage()
	return bytes
}

// isDatabase goes by the mounts of a standalone container, and of each task of an older leader.
func isDatabase(statefulness api.Statefulness, mounts []container.MountPoint) bool {
	if statefulness != api.Statefulness_STATEFUL_IF_MOUNTED {
		return statefulness == api.Statefulness_STATEFUL_ALWAYS
	}
	return slices.ContainsFunc(mounts, func(m container.MountPoint) bool {
		return volume.MayKeepWrites(mount.Mount{Type: m.Type, ReadOnly: !m.RW})
	})
}

func (s *Service) statefulnessOf(taskID string) api.Statefulness {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statefulness[taskID]
}

func (s *Service) scoreOf(taskID string) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.extra[taskID] {
		return s.extraScore
	}
	return ordinaryScore
}
