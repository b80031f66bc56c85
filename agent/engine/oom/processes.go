package oom

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
)

// This file writes the scores to the processes of tasks.

// maxPasses bounds the pursuit of a task that forks all the time.
const maxPasses = 5

// BeforeStart scores the first process of a container that is created, before it can fork or allocate. The caller calls started
// once the container's record says that it runs.
func (s *Service) BeforeStart(ctx context.Context, r record.Container) (started func()) {
	score := s.scoreOf(r.Task)
	if score != ordinaryScore && !hasOwnScore(r) {
		// A supervisor that does not answer fails the start too.
		if state, err := s.cfg.Supervisor.State(ctx, r.ID); err == nil {
			s.writeScore(state.Pid, score)
		}
	}

	return func() {
		if s.scoreOf(r.Task) == score {
			return
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		s.unscored[r.Task] = true
		s.wakeRun()
	}
}

func hasOwnScore(r record.Container) bool { return r.HostConfig.OomScoreAdj != 0 }

// writeScores is only called by Run, so an earlier decision cannot overwrite a later one.
func (s *Service) writeScores() {
	s.mu.Lock()
	tasks := s.unscored
	s.unscored = map[string]bool{}
	s.mu.Unlock()

	for taskID := range tasks {
		c := s.cfg.Containers.ByTask(taskID)
		if c == nil {
			continue
		}
		if r := c.Record(); r.State.Active() && !hasOwnScore(r) {
			s.rescore(r, s.scoreOf(taskID))
		}
	}
}

// rescore leaves a process alone that has chosen a score of its own. The first process shows which one the task was given, also by an
// earlier daemon.
func (s *Service) rescore(r record.Container, to int) {
	from, runs := readScore(r.State.Pid)
	if !runs || from == to || !mayBeGiven(from) {
		return
	}

	// A child that is forked during a pass may inherit the old score.
	changed := true
	for pass := 0; changed && pass < maxPasses; pass++ {
		changed = false
		for _, pid := range firstProcessLast(r) {
			if score, runs := readScore(pid); runs && score == from {
				changed = s.writeScore(pid, to) || changed
			}
		}
	}
}

func mayBeGiven(score int) bool {
	return score == ordinaryScore || score >= minExtraScore && score <= maxExtraScore && score%scoreStep == 0
}

// firstProcessLast orders a container's processes so that the next daemon finishes a pass in which this one is killed.
func firstProcessLast(r record.Container) []int {
	pids := kernel.ContainerProcesses(r.ID, r.State.Pid)
	if i := slices.Index(pids, r.State.Pid); i >= 0 {
		pids = append(slices.Delete(pids, i, i+1), r.State.Pid)
	}
	return pids
}

func scoreFile(pid int) string { return "/proc/" + strconv.Itoa(pid) + "/oom_score_adj" }

func readScore(pid int) (score int, runs bool) { return readScoreFile(scoreFile(pid)) }

func readScoreFile(name string) (score int, runs bool) {
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, false
	}

	score, err = strconv.Atoi(strings.TrimSpace(string(text)))
	return score, err == nil
}

func (s *Service) writeScore(pid, score int) (written bool) {
	err := os.WriteFile(scoreFile(pid), []byte(strconv.Itoa(score)), 0)

	hasEnded := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
	if err != nil && !hasEnded {
		s.cfg.Logger.Warn("a process of a task keeps its OOM score", "pid", pid, "wanted", score, "err", err)
	}
	return err == nil
}
