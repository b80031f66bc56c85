package oom

import (
	"time"

	"skein/agent/engine/record"
)

// This file keeps a database's health check from killing it for a shortage that the end of another container will relieve.

// recoveryTime lets a database read back what the shortage has evicted.
const recoveryTime = 10 * time.Second

// noteThrashing takes a reading at which the machine thrashes. Without a victim, only a failed health check may end the shortage.
func (s *Service) noteThrashing(at time.Time, tasks map[string]observed) {
	hasExtraVictim := victimOfThrashing(tasks, s.cfg.TotalMemory()) != ""

	s.mu.Lock()
	defer s.mu.Unlock()
	if hasExtraVictim || len(s.buildSteps) > 0 {
		s.lastShortage = at
	}
}

// ExcusesProbe reports whether the container is a database, and its failed probe ran during a shortage, or began just after one.
func (s *Service) ExcusesProbe(r record.Container, probeStart time.Time) bool {
	s.mu.Lock()
	ranInShortage := probeStart.Before(s.lastShortage.Add(recoveryTime))
	s.mu.Unlock()

	return ranInShortage && isDatabase(s.statefulnessOf(r.Task), s.cfg.MountPoints(r))
}
