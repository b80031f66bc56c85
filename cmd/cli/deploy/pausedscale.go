// This file keeps the scale commands from resuming a paused update. The managers take an unchanged spec for a retry, and cannot tell
// which command has sent it.

package deploy

import (
	"fmt"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/load"
	"skein/manager/api/project"
)

// wouldOnlyRetry reports whether a scale command is about to send a spec that changes nothing during a pause. Should the update pause
// only after the service was read, the managers refuse the write as out of sequence.
func (w serviceWrite) wouldOnlyRetry(spec *swarm.ServiceSpec) bool {
	isPaused := w.updateState == swarm.UpdateStatePaused || w.updateState == swarm.UpdateStateRollbackPaused

	// A job that has failed is shown as paused too, and scaling it to its current number runs it again.
	if w.kind != project.ServiceScale || w.isJob || !isPaused {
		return false
	}
	return replicasOfMode(spec.Mode) == w.replicas || load.Autoscaled(spec) // The managers ignore the number of an autoscaled service.
}

// warningsOfSkip stands in for the managers' response to a write that was not sent.
func (w serviceWrite) warningsOfSkip(spec *swarm.ServiceSpec) (warnings []string) {
	if asked := replicasOfMode(spec.Mode); asked != w.replicas {
		warnings = append(warnings, load.IgnoredReplicasWarning(w.name, asked))
	}

	paused := "update"
	if w.updateState == swarm.UpdateStateRollbackPaused {
		paused = "rollback"
	}
	return append(warnings, fmt.Sprintf(`warning: the %s of %s is still paused: see "skein why %[2]s"`, paused, w.name))
}
