package project

import "slices"

// Intent is the kind of request that a plan serves. It is neither sent nor stored.
type Intent int

// The intents.
const (
	// IntentDeploy brings a project's files, by "skein deploy", "plan" or "apply".
	IntentDeploy Intent = iota
	// IntentStackDeploy brings them by "skein stack deploy", of which scripts expect Docker's behaviour.
	IntentStackDeploy
	// IntentRollback returns a stack to a kept revision.
	IntentRollback
	// IntentVariables rewrites the running specs for "skein env".
	IntentVariables
	// IntentOneService is the dry run of a "service update".
	IntentOneService
)

// IntentOf returns that of a client which sends a project.
func IntentOf(p Project) Intent {
	if p.RunJobs {
		return IntentStackDeploy
	}
	return IntentDeploy
}

// Is reports whether the intent is one of some.
func (i Intent) Is(some ...Intent) bool { return slices.Contains(some, i) }

// BringsFiles reports whether the specs come from Compose files. All others were stored before, and are complete.
func (i Intent) BringsFiles() bool { return i.Is(IntentDeploy, IntentStackDeploy) }

// EditsRunningSpecs reports whether the request has only the services that it changes, as "service update" would write them.
func (i Intent) EditsRunningSpecs() bool { return i.Is(IntentVariables, IntentOneService) }

// FollowsDocker reports whether the command is one of Docker's, and so keeps Docker's defaults.
func (i Intent) FollowsDocker() bool { return i.Is(IntentStackDeploy, IntentOneService) }
