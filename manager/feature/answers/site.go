// Package answers decides whether a change has made a stack's site worse, and whether the new version is to blame. See DESIGN.md.
package answers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/runtime/instant"
)

// Poll is how often a site needs a look. No change of the store announces counts.
const Poll = 250 * time.Millisecond

// Record is what a change stores about its site. The next leader can ask the new version again, but not the site as it was.
type Record struct {
	// Services has the routed services that were serving, by name.
	Services map[string]Before `json:",omitempty"`
	// Routes has the status of each route that answered its test request. Another service may have taken the route over since.
	Routes map[string]int `json:",omitempty"`
	// Doubted names the services that look worse, and Unheard those whose new version has yet to answer.
	Doubted []string `json:",omitempty"`
	Unheard []string `json:",omitempty"`
	Fault   *Fault   `json:",omitempty"`
	// Suspicions has, by routed service, the comparison that waits for callers. It cannot be repeated, since the old tasks have gone.
	Suspicions map[string]*Suspicion `json:",omitempty"`
}

// Before is how a service answered its clients before the change. It can raise a doubt, but convicts nobody.
type Before struct {
	Old           []uint64 // the revisions that served
	Tasks         int      `json:",omitempty"` // how many did
	Clients       Count    `json:",omitzero"`
	GoodPerSecond float64  `json:",omitempty"`
	Down          bool     `json:",omitempty"`
	// NodesDown says that it was Down because all its tasks were on nodes that were.
	NodesDown bool `json:",omitempty"`
	// Overloaded says that a limit kept requests waiting. If none did, the change answers for what a learned limit sheds later.
	Overloaded bool `json:",omitempty"`
}

// Fault is why a change must not succeed.
type Fault struct {
	Cause project.Cause
	// Services names the changed services that may have caused it.
	Services []string
	// Excuse says why a rollback would not help. It is empty if the change is to blame.
	Excuse string `json:",omitempty"`
	// Uncompared says that the excuse is only a lack of proof. The change is not rolled back, but its version is no good one either.
	Uncompared bool `json:",omitempty"`
	// Down is what "skein status" shows.
	Down *Down `json:",omitempty"`
}

// IsInnocent reports whether the change is known not to have caused the fault.
func (f *Fault) IsInnocent() bool { return f.Excuse != "" && !f.Uncompared }

// Unproven reports whether answers speak against the version that the change gave a service, or have yet to speak for it.
// The record may be nil.
func (r *Record) Unproven(service string) bool {
	switch {
	case r == nil:
		return false
	case r.Fault != nil:
		return !r.Fault.IsInnocent()
	}
	return len(r.Doubted) > 0 || slices.Contains(r.Unheard, service)
}

// Outcome is the result of one look at a site. A fault is in the Record.
type Outcome struct {
	// Waits has the routed services whose answers are still awaited, with a text for the user that may be empty.
	Waits map[string]string
	// Notes tell the user of a change that succeeds what has failed meanwhile, and what could not be judged.
	Notes []string
	// Warnings name the services that it leaves down.
	Warnings []string
	holds    map[string]hold // by service id
}

// Site judges one change of one stack under one leader. Its caller repeats Read, Look inside a view of the store, and Send. It is not
// safe for concurrent use.
type Site struct {
	source  Source
	traffic map[string]route.Traffic // by service id
	watches map[string]*watch        // by service id
	queued  []*round
	found   map[string]int // the answers for Record.Routes

	lifetime context.Context // of test requests, which may outlast the look that asks for them
	cancel   func()
	sending  sync.WaitGroup
}

// SiteOf returns the stack of a service. A service without one is a site by itself, under a name that no stack can have.
func SiteOf(svc *store.Service) string {
	return cmp.Or(svc.Spec.Labels[api.StackLabel], "service:"+svc.Id)
}

// NewSite returns a site that has seen no answer yet. It must be closed.
func NewSite(source Source) *Site {
	s := &Site{source: source, traffic: map[string]route.Traffic{}, watches: map[string]*watch{}, found: map[string]int{}}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close ends the test requests that are under way.
func (s *Site) Close() {
	s.cancel()
	s.sending.Wait()
}

// Read fetches the counts of a stack's routed services. It must not be called inside a view of the store.
func (s *Site) Read(st *store.Store, stack string) {
	var routed []*store.Service
	st.View(func(tx store.ReadTx) { routed = s.routedServices(tx, stack) })
	for _, svc := range routed {
		s.traffic[svc.Id] = s.source.Traffic(svc.Id)
	}
}

func (s *Site) routedServices(tx store.ReadTx, stack string) (routed []*store.Service) {
	if s.source.Traffic == nil {
		return nil
	}
	for _, svc := range tx.Services() {
		if SiteOf(svc) == stack && route.IsRouted(svc.Spec) {
			routed = append(routed, svc)
		}
	}
	return routed
}

func (s *Site) watch(serviceID string) *watch {
	if s.watches[serviceID] == nil {
		s.watches[serviceID] = &watch{routes: map[string]*routeTests{}}
	}
	return s.watches[serviceID]
}

// Open returns how the site answers now, and nil if nothing of it serves. It comes before the first write, which may restart a database
// or migrate it. Look adds the answers to the test requests that it asks for.
func (s *Site) Open(tx store.ReadTx, stack string, now time.Time) *Record {
	rec := &Record{Services: map[string]Before{}, Routes: map[string]int{}}
	for _, svc := range s.routedServices(tx, stack) {
		serving := VersionOf(tx, svc.Id, anyTask)
		if serving.Tasks == 0 { // a service that sleeps is not woken
			s.noteDownNodes(tx, rec, svc)
			continue
		}
		traffic := s.traffic[svc.Id]
		lately := countsBefore(traffic, svc.Spec.Labels, serving.Revisions, now)
		span := spanOfLately(traffic, now)
		rec.Services[svc.Name] = Before{
			Old:           serving.Revisions,
			Tasks:         serving.Tasks,
			Clients:       CountOf(lately),
			GoodPerSecond: float64(Good(lately)) / span.Seconds(),
			Down:          FailsEverybody(lately),
			Overloaded:    IsOverloaded(traffic, serving.Revisions),
		}
		s.testBefore(tx, svc, rec.Services[svc.Name])
	}
	if len(rec.Services) == 0 {
		return nil
	}
	return rec
}

// LeaveOutFailedChange corrects a new record whose counts reach back into a change that has failed and was undone at a given time. Its
// errors would pass for the site's usual ones, and hide the same bug in the next version. So the counts from before that change apply.
func (s *Site) LeaveOutFailedChange(tx store.ReadTx, rec, failed *Record, undone time.Time) {
	for name, before := range rec.Services {
		earlier, wasServing := failed.Services[name]
		traffic := s.traffic[tx.ServiceByName(name).Id]
		if !wasServing || before.Down || instant.Latest(traffic.EarlierAt, traffic.Since).After(undone) {
			continue
		}

		before.Clients = earlier.Clients
		before.GoodPerSecond = earlier.GoodPerSecond
		before.Overloaded = earlier.Overloaded
		rec.Services[name] = before
	}
}

// Look takes in what has been answered since the last look, and brings the record up to date.
func (s *Site) Look(tx store.ReadTx, rec *Record, change Change, now time.Time) Outcome {
	for _, w := range s.watches {
		s.takeAnswers(w, rec, now)
	}

	var findings []finding
	suspicions := map[string]*Suspicion{}
	for _, svc := range s.routedServices(tx, change.Stack) {
		if rec.Fault != nil || firstFault(findings) != nil || !change.Judges(tx, svc) {
			continue
		}
		if s.watch(svc.Id).exempt {
			findings = append(findings, exemption(svc))
			continue
		}

		r := s.newReview(tx, rec, change, svc, now)
		found := r.runChecks()
		if fault := firstFault(found); fault != nil && change.exempts(tx, fault.Services...) {
			r.exempt = true
			findings = append(findings, exemption(svc))
			continue
		}

		findings = append(findings, found...)
		if r.callers.suspicion != nil {
			suspicions[svc.Name] = r.callers.suspicion
		}
	}

	rec.Suspicions = suspicions
	return verdict(rec, findings)
}

// newReview reads which tasks of a routed service are of which version. All tasks of a service that stays as it is count as new.
func (s *Site) newReview(tx store.ReadTx, rec *Record, change Change, svc *store.Service, now time.Time) *review {
	r := &review{watch: s.watch(svc.Id), site: s, tx: tx, rec: rec, change: change, svc: svc, now: now}
	r.before = rec.Services[svc.Name]
	r.traffic = s.traffic[svc.Id]
	isNew := lineage.UpToDate(tx, svc)
	switch change.Services[svc.Name] {
	case Unchanged:
		isNew = anyTask
	case Planned:
		isNew = func(*store.Task) bool { return false }
	}
	r.next = VersionOf(tx, svc.Id, isNew)
	if !hasCanary(svc.Spec) {
		r.old = VersionOf(tx, svc.Id, func(t *store.Task) bool { return !isNew(t) && slices.Contains(r.before.Old, t.Revision) })
	}
	return r
}
