package deploy

import (
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// refusedActions tells a client beforehand what the state of a stack rules out. It has no rule of its own: each line calls the check that
// the action begins with. A running deploy rules nothing out, since another can wait for it or take over.
func refusedActions(tx store.ReadTx, stack string) (refused []project.Action) {
	if Locked(tx, stack) != nil {
		refused = append(refused, project.ActionDeploy)
	}
	if stopstate.Refuse(tx, stack) != nil {
		refused = append(refused, project.ActionChangeService)
	}
	if lockAgainstRemoval(tx, stack) != nil {
		refused = append(refused, project.ActionRemove)
	}
	return refused
}
