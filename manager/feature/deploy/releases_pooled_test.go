package deploy

import (
	"net/http"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/reason"
)

// drainTime outlasts the monitor time, as the wait for a task's open connections does.
const drainTime = 10 * time.Second

// stopsSlowly makes the present tasks of a service run for drainTime more.
func stopsSlowly(service string) func(*proxies) {
	return func(p *proxies) {
		var tasks []*store.Task
		p.store.View(func(tx store.ReadTx) { tasks = inRotation(tx, service) })

		p.mu.Lock()
		defer p.mu.Unlock()
		for _, t := range tasks {
			p.due[t.ID] = time.Now().Add(drainTime)
		}
	}
}

// poolRedialsLate connects the front server to the only backend. It needs 0.2 s to redial once that has stopped.
func poolRedialsLate(p *proxies) {
	stopsSlowly("shop_app")(p)

	var front, backend string
	p.store.View(func(tx store.ReadTx) {
		front = inRotation(tx, "shop_web")[0].ID
		backend = inRotation(tx, "shop_app")[0].ID
	})

	p.locked(func() {
		p.pools = map[poolKey]*pool{{front, "shop_app"}: {backend, backend, backend, backend}}
		p.redialTime = 200 * time.Millisecond
	})
}

// crashAtFirstRequest makes each task of v2 run well until it gets a request.
func crashAtFirstRequest(p *proxies) {
	crash := func(t *store.Task) {
		report := &api.TaskReport{
			TaskId: t.ID, NodeId: t.NodeID, State: uint32(api.TaskFailed), ExitCode: 3,
			Err: "non-zero exit (3)", Reason: reason.Reason{Code: reason.Exited}.Encode(),
		}
		// The store refuses the report if an earlier request has ended the task.
		_, _ = p.store.Update(p.Context(), func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
			return nil
		})
	}

	p.locked(func() {
		p.respond = func(v visit) reply {
			if v.image != "v2" {
				return okay
			}
			go crash(v.task) // A request is served inside a view of the store.
			return reply{status: http.StatusBadGateway}
		}
	})
}

// pooledReleases have an old task that runs for longer than the monitor time of its successor.
func pooledReleases() []release {
	startsFirst := with(`"UpdateConfig":{"Order":"start-first"}`)
	backend := behindFront(startsFirst)
	crashesBehindPool := func(p *proxies) {
		poolRedialsLate(p)
		crashAtFirstRequest(p)
	}
	withoutRoutes := func(image string) []project.Service { return []project.Service{app("app", image, startsFirst)} }
	briefMonitor := monitorOf(100 * time.Millisecond)

	good := []release{
		{name: "a front server needs 0.2 s to redial", layout: backend, clients: users, before: poolRedialsLate, maxTime: drainTime + 3*time.Second},
		{name: "a redial adds 2 s to the monitor time", layout: backend, clients: users, maxTime: 8 * time.Second},
		{name: "no wait for a redial to a stop-first backend", layout: behindFront(stopsFirst, briefMonitor), maxTime: 1900 * time.Millisecond},
		{name: "no wait for a redial to a routed service", layout: routed(startsFirst), clients: users, before: stopsSlowly("shop_web"), maxTime: 7 * time.Second},
		{name: "no wait for a redial without routes", layout: withoutRoutes, before: stopsSlowly("shop_app"), maxTime: 7 * time.Second},
	}
	bad := []release{
		{name: "crashes at its first request, after a redial", layout: backend, clients: users, before: crashesBehindPool},
		{name: "crashes at its first request, after a redial, no clients", layout: backend, before: crashesBehindPool},
	}
	return slices.Concat(wanting(project.Succeeded, good), wanting(project.RolledBack, bad))
}
