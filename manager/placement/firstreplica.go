package placement

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/instant"
)

// This file sends one replica ahead if a service writes to a path that may or may not be on a local disk. Its claim makes the replicas a
// volume group; if it starts without one, the path is shared, and the others go anywhere.

// firstReplicaWait bounds the wait of the others. It is safe to end: a task that claims the path on the wrong node is replaced before it starts.
const firstReplicaWait = 30 * time.Second

// holdBack takes the tasks that wait for the first replica out of a group, and returns them.
func (p *Placement) holdBack(view store.ReadTx, catalog *volumes.Catalog, g *group, now time.Time) (held []*store.Task) {
	svc := view.Service(g.Service)
	until, hasWaited := p.firstReplicaDue[g.Service]
	waitIsOver := hasWaited && !now.Before(until)
	if svc == nil || g.Node != "" || g.err != nil || waitIsOver {
		return nil
	}

	var awaits bool
	g.err = store.Try(func() { awaits = catalog.AwaitsFirstReplica(svc) })
	if !awaits {
		return nil
	}

	ahead := 1
	isOnItsWay := func(t *store.Task) bool { return t.Live() && t.Desired <= api.TaskRunning }
	if slices.ContainsFunc(view.TasksByService(g.Service), isOnItsWay) {
		ahead = 0
	}
	held = g.tasks[ahead:]
	g.tasks = slices.Clip(g.tasks[:ahead])
	g.Count = ahead
	return held
}

// awaitFirstReplica has the held tasks of a service looked at again when their wait is over, or has become needless.
func (p *Placement) awaitFirstReplica(w *writer, service string) {
	if _, hasWaited := p.firstReplicaDue[service]; !hasWaited {
		p.firstReplicaDue[service] = w.now.Add(firstReplicaWait)
	}
	w.wake = instant.FirstDue(w.wake, p.firstReplicaDue[service])
	p.forData = true
}
