package drive

import (
	"cmp"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
)

// stepFacts is all that the verdict on a step depends on.
type stepFacts struct {
	service       string
	stake         ledger.Stake
	wasFailing    bool
	failureAction swarm.FailureAction // as the user has declared it; empty if they have not
	fate          Fate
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
		needsProof: f.stake != ledger.StakeNone,
		goesBack:   f.stake.IsResponsible() && f.fate != ChangedByOthers,
	}

	cause := f.status.Failure
	if f.fate == RolledBackByItself {
		cause = cmp.Or(f.status.Returned, cause, &project.Cause{Service: f.service, Message: "service " + f.service + " has rolled back by itself"})
	}
	ownVersionWentBack := f.stake == ledger.StakeOwn && f.fate == RolledBackByItself

	switch {
	case f.fate == ChangedByOthers && f.stake != ledger.StakeNone:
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
	case !f.stake.IsResponsible():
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
