// This file decides whether a deploy answers for a service, and what follows from that. DESIGN.md has the table.

package deploy

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/servicestatus"
)

// stake is what a deploy has to do with the version of a service.
type stake int

const (
	// stakeNone: the deploy leaves the service as it is.
	stakeNone stake = iota
	// stakeUnproven: the deploy leaves the service as it is, in a version that has yet to work.
	stakeUnproven
	// stakeInherited: the deploy leaves the service as an earlier deploy has left it when that one failed.
	stakeInherited
	// stakeOwn: the deploy writes the service.
	stakeOwn
)

// stake returns what the record says of the step. That is never stakeUnproven: see pass.stakeIn.
func (st *step) stake() stake {
	switch {
	case st.Action != "":
		return stakeOwn
	case st.Inherited:
		return stakeInherited
	}
	return stakeNone
}

// isResponsible reports whether the deploy answers for the service: it is judged by it, and its rollback takes the service back.
func (s stake) isResponsible() bool { return s == stakeInherited || s == stakeOwn }

func isResponsibleForAny(steps []*step) bool {
	return slices.ContainsFunc(steps, func(st *step) bool { return st.stake().isResponsible() })
}

// stepFacts is all that the verdict on a step depends on.
type stepFacts struct {
	service       string
	stake         stake
	wasFailing    bool
	failureAction swarm.FailureAction // as the user has declared it; empty if they have not
	fate          fate
	status        servicestatus.Status
}

// stepVerdict is what the facts of a step mean for the deploy.
type stepVerdict struct {
	state   project.State
	failure *failure // says whether it calls for a rollback of the stack
	// needsProof: a lack of nodes is excused only after some task has passed its monitor time, or completed.
	needsProof bool
	// goesBack: if the stack is rolled back, for whatever failure, this service is too.
	goesBack bool
}

// judgeFacts gives the verdict on a step that has begun. The first case that applies decides.
func judgeFacts(f stepFacts) stepVerdict {
	verdict := stepVerdict{
		state:      project.Failed,
		needsProof: f.stake != stakeNone,
		goesBack:   f.stake.isResponsible() && f.fate != changedByOthers,
	}

	cause := f.status.Failure
	if f.fate == rolledBackByItself {
		cause = cmp.Or(f.status.Returned, cause, &project.Cause{Service: f.service, Message: "service " + f.service + " has rolled back by itself"})
	}
	ownVersionWentBack := f.stake == stakeOwn && f.fate == rolledBackByItself

	switch {
	case f.fate == changedByOthers && f.stake != stakeNone:
		verdict.failure = failureByOthers("service %s was changed during the deploy", f.service)
	case cause == nil && f.status.Done:
		verdict.state = project.Succeeded
	case cause == nil:
		verdict.state = project.Running
	case ownVersionWentBack && !(f.wasFailing && f.failureAction == swarm.UpdateFailureActionRollback):
		// The rest of the stack follows the service.
		verdict.failure = &failure{cause: cause}
	case f.wasFailing:
		verdict.failure = failureAsBefore(f.service, f.stake, cause)
	case !f.stake.isResponsible():
		verdict.failure = &failure{cause: cause, whyNoRollback: "the deploy has not changed " + f.service}
	case declinesRollback(f.failureAction):
		verdict.failure = &failure{cause: cause, whyNoRollback: f.service + " has failure_action: " + string(f.failureAction)}
	default:
		verdict.failure = &failure{cause: cause}
	}
	return verdict
}

func declinesRollback(declared swarm.FailureAction) bool {
	return declared != "" && declared != swarm.UpdateFailureActionRollback
}
