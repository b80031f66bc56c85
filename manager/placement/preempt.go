package placement

import (
	"cmp"
	"fmt"
	"time"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/scheduler"
)

// maxWaits bounds the tasks that wait at one time for others of a lower priority to end, and with it how many are told to end at once.
const maxWaits = 32

// preemption makes room for tasks that fit nowhere by ending tasks of a lower priority. All it knows is in the store: a task that ends
// already counts as room to come, so that a second look, or another leader, ends nothing more.
type preemption struct {
	p      *Placement
	view   store.ReadTx
	w      *writer
	now    time.Time
	waits  int
	frozen map[string]bool     // by service
	kept   []scheduler.Holding // room for tasks that wait, kept from those that come after them in this pass
}

// makeRoom tells as few and as unimportant tasks as possible to end, for up to missing tasks of a group. It reports whether any of the group
// waits for room now.
func (m *preemption) makeRoom(g *group, missing int) (waits bool) {
	priority := g.priority
	if priority > m.p.leastPriority(m.view) && m.isFrozen(g.Service) {
		priority = -MaxPriority // a frozen service takes only the room of previews
	}
	for range missing {
		if m.waits >= maxWaits || priority <= m.p.leastPriority(m.view) {
			break
		}
		one := g.Group
		one.Count = 1
		found, ok := m.p.sched.Preempt(&one, priority, m.running)
		if !ok {
			break
		}
		m.waits++
		waits = true
		for _, id := range found.Victims {
			m.end(id, g, found.Node)
		}
		h := scheduler.Holding{Service: g.Service, Node: found.Node, Req: g.Req, Meant: true}
		m.p.sched.Hold(h)
		m.kept = append(m.kept, h)
	}
	return waits
}

// end tells a victim to end, and why.
func (m *preemption) end(id string, g *group, node string) {
	t := m.view.Task(id)
	host := cmp.Or(m.view.Node(node).GetHostname(), node)
	reason := fmt.Sprintf("preempted: service %s (priority %d) needs its room on node %s", m.name(g.Service), g.priority, host)
	txn := &api.Txn{Changes: []*api.Change{
		api.Expecting("task", id, t.Version),
		{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{id}, Desired: uint32(api.TaskShutdown), Reason: reason}}},
	}}
	txn.Changes = append(txn.Changes, decision.RecordAbout(m.view.Service(t.ServiceID), m.now, "preempt", "task "+id+" "+reason)...)
	m.w.changes = append(m.w.changes, loop.Change{Txn: txn, Key: store.Key{Kind: store.KindService, ID: t.ServiceID}})
	h := m.p.held[id]
	h.Meant = false
	h.limitOnly = false
	m.p.setHolding(id, h)
	m.p.decided = append(m.p.decided, id) // the next step sees whether it was carried out
}

// running lists what a node runs.
func (m *preemption) running(node string) []scheduler.Running {
	var out []scheduler.Running
	m.view.EachTaskOfNode(node, func(r store.TaskRef) bool {
		if !r.Live() {
			return true
		}
		id := r.ID()
		if h, known := m.p.held[id]; known {
			_, priority := wishes(m.view, m.view.Service(r.ServiceID()))
			if priority != previewPriority && m.isFrozen(r.ServiceID()) {
				priority = MaxPriority
			}
			out = append(out, scheduler.Running{ID: id, Priority: priority, Req: h.Req, Meant: h.Meant || h.limitOnly})
		}
		return true
	})
	return out
}

func (m *preemption) isFrozen(service string) bool {
	if _, known := m.frozen[service]; !known {
		m.frozen[service] = decision.Frozen(m.view, m.view.Service(service))
	}
	return m.frozen[service]
}

// done gives back what was kept.
func (m *preemption) done() {
	for _, h := range m.kept {
		m.p.sched.Release(h)
	}
}

func (m *preemption) name(service string) string {
	if svc := m.view.Service(service); svc != nil {
		return svc.Name
	}
	return service
}

// leastPriority is the lowest that any service has: tasks of this priority preempt nothing.
func (p *Placement) leastPriority(view store.ReadTx) int {
	if !p.leastKnown {
		p.least, p.leastKnown = MaxPriority, true
		most := previewPriority
		for _, svc := range view.Services() {
			_, priority := wishes(view, svc)
			p.least, most = min(p.least, priority), max(most, priority)
		}
		p.mixed = p.least < most
	}
	return p.least
}
