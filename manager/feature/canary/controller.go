package canary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/canarystate"
	"skein/manager/store/decision"
	"skein/manager/store/serving"
)

// Controller moves the canaries on during one leadership term. It is no loop.Controller, because traffic cannot be read within a view.
type Controller struct {
	store   *store.Store
	traffic func(serviceID string) route.Traffic
	seen    map[string]*observation // by service id
}

// NewController returns one that has seen no request yet.
func NewController(s *store.Store, traffic func(serviceID string) route.Traffic) *Controller {
	return &Controller{s, traffic, map[string]*observation{}}
}

// Round looks at each canary once. What it fails to store, the next round decides again.
func (c *Controller) Round(ctx context.Context, now time.Time) error {
	var ids []string
	c.store.View(func(tx store.ReadTx) { ids = canarystate.States.Names(tx, "") })
	maps.DeleteFunc(c.seen, func(id string, _ *observation) bool { return !slices.Contains(ids, id) })
	var errs []error
	for _, id := range ids {
		traffic := c.traffic(id)
		_, err := c.store.Update(ctx, func(tx store.WriteTx) error {
			tx.Add(c.look(tx, id, traffic, now)...)
			return nil
		})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// running returns the canary of a service's current spec; no settings if there is none.
func running(tx store.ReadTx, svc *store.Service) (doc store.Document[canarystate.State], set *rollout.Settings) {
	if doc = canarystate.States.Get(tx, svc.Id); doc.Value.Phase == canarystate.Running && slices.Contains(doc.Value.New, svc.Revision) {
		set, _ = rollout.Parse(svc.Spec.Labels)
	}
	return doc, set
}

func (c *Controller) look(tx store.ReadTx, id string, traffic route.Traffic, now time.Time) []*api.Change {
	svc := tx.Service(id)
	if svc == nil {
		return canarystate.Delete(id)
	}
	doc, set := running(tx, svc)
	if set == nil {
		return nil
	}
	before := doc.Value
	s, at := sampleOf(traffic, before, now), step{before.Started.UnixNano(), before.Target, before.Percent}
	if o := c.seen[id]; o == nil || o.step != at {
		baseline := answers.CountOf(answers.Lately(traffic, before.Old))
		c.seen[id] = &observation{step: at, first: s, baseline: baseline, wasOverloaded: wasOverloaded(o, before, traffic)}
	}
	c.seen[id].add(s)
	c.seen[id].literal = rollout.HasMaxErrors(svc.Spec.Labels, set)
	c.seen[id].readAnswers(tx, svc, before, traffic, now)
	reason := review{tx, svc, set, &doc.Value, c.seen[id], traffic.Complete, now}.decide()
	switch {
	case reflect.DeepEqual(doc.Value, before):
		return nil
	case reason == "":
		return canarystate.Put(doc)
	}
	return append(canarystate.Put(doc), decision.Record(decision.About(svc, now, "canary", reason)))
}

// review is one look at a running canary.
type review struct {
	tx       store.ReadTx
	svc      *store.Service
	set      *rollout.Settings
	state    *canarystate.State
	seen     *observation
	complete bool // all proxies report
	now      time.Time
}

// decide changes the state. It returns the reason of a step forward; an abort is recorded with its rollback.
func (r review) decide() (reason string) {
	s, total := r.state, r.seen.total()
	s.Waiting = ""
	measuring := s.Percent == s.Target
	if r.abort(cmp.Or(r.tooManyErrors(false), total.tooSlow(r.set, false), r.seen.latest().tooSlow(r.set, false))) ||
		measuring && r.now.Sub(r.seen.first.at) < r.set.Interval || r.blocked() {
		return ""
	}
	next := slices.IndexFunc(r.set.Steps, func(percent int) bool { return percent > s.Target })
	passed := fmt.Sprintf("%d of %d requests failed at %d%%", total.next.Errors, total.next.Requests, s.Percent)
	atGate := r.set.BlueGreen && !measuring || !r.set.BlueGreen && measuring && next < 0
	switch approved := s.Approved && !measuring; {
	case r.set.Manual && atGate && !approved:
		s.Waiting = "`skein service promote " + r.svc.Name + "`"
	case decision.Frozen(r.tx, r.svc) && !approved:
		s.Waiting = "`skein unfreeze`"
	case !measuring:
		s.Percent = s.Target
		return fmt.Sprintf("the new version gets %d%% of the requests: its tasks are ready", s.Percent)
	case r.abort(cmp.Or(r.tooManyErrors(true), total.tooSlow(r.set, true))):
	case r.inDoubt():
		s.Waiting = "more requests, since some have failed"
		if r.awaitsQueue() {
			s.Waiting = "the requests in the queue"
		}
	case next < 0:
		s.Phase = canarystate.Promoted
		return "promoted: " + passed
	default:
		s.Target = r.set.Steps[next]
		return fmt.Sprintf("going on to %d%%: %s", s.Target, passed)
	}
	return ""
}

// abort does nothing without a fault, and reports whether there is one.
func (r review) abort(fault string) bool {
	if fault != "" {
		r.state.Abort(fmt.Sprintf("a failed %s update at %d%%: %s", r.set.Name(), r.state.Percent, fault))
	}
	return fault != ""
}

// blocked reports whether tasks or requests are lacking, and aborts when they have been for too long.
func (r review) blocked() bool {
	lack := r.lackingTasks()
	if requests := r.seen.total().next.Requests; lack == "" && r.state.Percent == r.state.Target {
		if !r.complete {
			r.state.Waiting, lack = "the counters of all nodes", "not all nodes report their requests"
		} else if requests < r.set.MinRequests {
			r.state.Waiting, lack = "more requests", fmt.Sprintf("it had %d requests; min-requests is %d", requests, r.set.MinRequests)
		} else if lack = r.lackingEvidence(); lack != "" {
			r.state.Waiting = "more requests, since most have failed"
		}
	}
	switch {
	case lack == "":
		r.seen.blocked = time.Time{}
	case r.seen.blocked.IsZero():
		r.seen.blocked = r.now
	case r.now.Sub(r.seen.blocked) >= r.set.Timeout:
		r.abort(fmt.Sprintf("after %v, %s", r.set.Timeout, lack))
	}
	return lack != ""
}

// lackingTasks says why the new version cannot take its share, or nothing.
func (r review) lackingTasks() string {
	ready, why := map[uint64]bool{}, "" // by slot
	for _, t := range r.tx.TasksByService(r.svc.Id) {
		ref, _ := r.tx.TaskRef(t.ID)
		switch {
		case t.Desired > api.TaskRunning || !slices.Contains(r.state.New, t.Revision):
		case serving.NodeNotDown.Ref(r.tx, ref):
			ready[t.Slot] = true
		case t.State == api.TaskRunning:
			why = ": node " + r.tx.Node(t.NodeID).GetHostname() + " is down"
		case t.Status.GetErr() != "":
			why = fmt.Sprintf(": %.300s", t.Status.Err)
		}
	}
	if want := r.state.Tasks(adjusted.Replicas(r.tx, r.svc)); len(ready) < want {
		return fmt.Sprintf("%d of %d new tasks are ready%s", len(ready), want, why)
	}
	return ""
}
