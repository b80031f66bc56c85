package apps

import (
	"skein/manager/api/health"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// judgeStopped reports whether a service is meant to have no task, because its stack is stopped or has yet to start it.
func (v *verdict) judgeStopped(tx store.ReadTx) bool {
	if stopstate.IsStopped(tx, v.svc) {
		v.Stopped = true
		v.stop = new(stopstate.Of(tx, v.svc).Stop)
		return true
	}

	if v.svc.Job() || !stopstate.IsHeld(tx, v.svc) {
		return false
	}

	v.add(health.Down, health.Starting, "it starts after the services that it depends on")
	return true
}
