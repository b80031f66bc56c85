package oom

import "slices"

// buildStep is a running container of a build. Such containers have no record.
type buildStep struct {
	containerID string
	ended       bool
}

// OfferBuildStep makes a container the first victim of a machine that thrashes, until withdraw is called. That reports whether it was one.
func (s *Service) OfferBuildStep(containerID string) (withdraw func() (wasEnded bool)) {
	step := &buildStep{containerID: containerID}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.buildSteps = append(s.buildSteps, step)
	s.wakeRun()

	return func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.buildSteps = slices.DeleteFunc(s.buildSteps, func(other *buildStep) bool { return other == step })
		return step.ended
	}
}

// takeBuildStep marks the newest step as ended, which loses the least work.
func (s *Service) takeBuildStep() (containerID string, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, step := range slices.Backward(s.buildSteps) {
		if !step.ended {
			step.ended = true
			return step.containerID, true
		}
	}
	return "", false
}
