package control

import (
	"context"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// GetTask shows one task.
func (s *Server) GetTask(ctx context.Context, r *api.GetRequest) (*api.Object, error) {
	o := s.observer()
	return s.get(ctx, func(tx store.ReadTx) (any, error) {
		t, err := tx.FindTask(r.Ref)
		if err != nil {
			return nil, err
		}
		return taskObject(tx, t, softState(o, t.ID)), nil
	})
}

func softState(o Observer, id string) *api.TaskReport {
	if o == nil {
		return nil
	}
	return o.SoftState(id)
}

// ListTasks shows the tasks that match all filters.
func (s *Server) ListTasks(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
	f, err := newFilters(r.Filters, "id", "name", "label", "service", "node", "desired-state", "runtime", "_up-to-date")
	if err != nil {
		return nil, err
	}
	if err := f.oneOf("desired-state", "running", "shutdown", "accepted", "ready", "remove", "complete"); err != nil {
		return nil, err
	}
	after, err := parsePlace(r.After)
	if err != nil {
		return nil, err
	}
	awaitsVerdict, err := s.awaitVerdict(ctx, f)
	if err != nil {
		return nil, err
	}
	o := s.observer()
	return s.list(ctx, r.PageBytes, func(tx store.ReadTx, p *page) (err error) {
		l := lister{tx: tx, f: f, fresh: map[string]map[uint64]bool{}, complete: map[string]bool{}, globalNodes: map[string]servicestatus.GlobalNodes{}}
		l.eachTask(after, func(t store.TaskRef) bool {
			if !l.matches(t) {
				return true
			}
			if p.full() {
				return false
			}
			shown := taskObject(tx, t.Task(), softState(o, t.ID()))
			if l.delaysConvergence(t) {
				shown.DesiredState = swarm.TaskStateRunning
			}
			if l.awaitsItsTurn(t) {
				shown.DesiredState = swarm.TaskStateShutdown
			}
			if awaitsVerdict && shown.Status.State == swarm.TaskStateRunning {
				shown.Status.State = swarm.TaskStateStarting // The display begins to count anew.
			}
			err = p.add(placeOf(t).String(), shown)
			return err == nil
		})
		return err
	})
}

// lister is one ListTasks.
type lister struct {
	tx    store.ReadTx
	f     filters
	fresh map[string]map[uint64]bool // service → revision → its tasks are what the current spec asks for

	complete    map[string]bool                      // service → all its replicas run
	globalNodes map[string]servicestatus.GlobalNodes // by global service
}

func (l *lister) matches(t store.TaskRef) bool {
	svc, name := l.tx.Service(t.ServiceID()), ""
	if svc != nil {
		name = svc.Name
	}
	return l.f.exact("service", t.ServiceID(), name) && l.f.match("node", func(ref string) bool { return l.onNode(t, ref) }) &&
		l.f.match("id", func(want string) bool { return strings.HasPrefix(t.ID(), want) }) && l.named(t, name) && l.labelled(t, svc) &&
		l.f.exact("desired-state", shownDesire(l.tx, svc, t).String()) && l.f.exact("runtime", "container") &&
		(!l.f.on("_up-to-date") || (svc != nil && l.countsForProgress(svc, t)))
}

// named matches a task's name: that of its service, its slot or node, its id.
func (l *lister) named(t store.TaskRef, service string) bool {
	return l.f.match("name", func(want string) bool {
		task := api.TemplateTask{ID: t.ID(), Slot: t.Slot(), ServiceName: service, NodeID: t.NodeID()}
		return strings.HasPrefix(task.Name(), want)
	})
}

func (l *lister) labelled(t store.TaskRef, svc *store.Service) bool {
	if len(l.f["label"]) == 0 {
		return true
	}
	var labels map[string]string
	if svc != nil {
		if spec := svc.Revs[t.Revision()]; spec != nil && spec.TaskTemplate.ContainerSpec != nil {
			labels = spec.TaskTemplate.ContainerSpec.Labels
		}
	}
	return l.f.labels("label", labels)
}

// on reports whether a flag-like filter is on.
func (f filters) on(key string) bool {
	return len(f[key]) > 0 && (f[key][0] == "true" || f[key][0] == "1")
}

func (l *lister) onNode(t store.TaskRef, ref string) bool {
	if t.NodeID() == ref {
		return true
	}
	n, err := l.tx.FindNode(ref)
	return err == nil && n.Id == t.NodeID()
}

// upToDate: a spec that differs only in what tasks are not made of leaves them up to date.
func (l *lister) upToDate(svc *store.Service, revision uint64) bool {
	if revision == svc.Revision {
		return true
	}
	known := l.fresh[svc.Id]
	if known == nil {
		known = map[uint64]bool{}
		l.fresh[svc.Id] = known
	}
	fresh, ok := known[revision]
	if !ok {
		old := svc.Revs[revision]
		fresh = old != nil && !lineage.ReplacesTasks(old, svc.Spec)
		known[revision] = fresh
	}
	return fresh
}
