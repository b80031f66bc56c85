package lineage

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specfields"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// Facts are what is compared of a spec. They are costly to work out.
type Facts struct {
	// Fingerprint is what a task is made of, but for the placement constraints.
	Fingerprint string
	// Requirements is nil if the spec cannot be honoured.
	Requirements *scheduler.Requirements
	constraints  []scheduler.Constraint
}

// FactsOf works out the facts of a spec.
func FactsOf(spec *swarm.ServiceSpec) *Facts {
	f := &Facts{Fingerprint: specfields.Fingerprint(spec)}
	if req, err := placement.RequirementsOf(spec); err == nil {
		f.Requirements = req
		f.constraints = req.Constraints
	}
	return f
}

// Matcher compares the tasks of a service with its current spec.
type Matcher struct {
	svc       *store.Service
	facts     func(*swarm.ServiceSpec) *Facts
	node      func(id string) *scheduler.Node
	sameTasks map[uint64]bool // by revision
}

// NewMatcher is for callers that keep caches of facts and nodes. node returns nil for one that is gone.
func NewMatcher(svc *store.Service, facts func(*swarm.ServiceSpec) *Facts, node func(id string) *scheduler.Node) *Matcher {
	return &Matcher{svc: svc, facts: facts, node: node, sameTasks: map[uint64]bool{}}
}

// UpToDate returns a function that reports whether a task of the service is what its spec asks for. It is valid as long as the view.
func UpToDate(view store.ReadTx, svc *store.Service) func(*store.Task) bool {
	node := func(id string) *scheduler.Node {
		if rec := view.Node(id); rec != nil {
			return new(placement.NodeOf(rec))
		}
		return nil
	}
	return NewMatcher(svc, cached(FactsOf), cached(node)).UpToDate
}

func cached[K comparable, V any](compute func(K) *V) func(K) *V {
	known := map[K]*V{}
	return func(key K) *V {
		if known[key] == nil {
			known[key] = compute(key)
		}
		return known[key]
	}
}

// HasSameTasks reports whether a revision asks for the same tasks as the current one, constraints aside. Every revision of a job is an
// execution of its own.
func (m *Matcher) HasSameTasks(revision uint64) bool {
	if revision == m.svc.Revision {
		return true
	}

	same, isKnown := m.sameTasks[revision]
	if !isKnown {
		old := m.svc.Revs[revision]
		same = !m.svc.Job() && old != nil && m.facts(old).Fingerprint == m.facts(m.svc.Spec).Fingerprint
		m.sameTasks[revision] = same
	}
	return same
}

// UpToDate reports whether a task is what the current spec asks for. Other constraints matter only if its node does not meet them.
func (m *Matcher) UpToDate(t *store.Task) bool {
	if t.Revision == m.svc.Revision {
		return true
	}
	if !m.HasSameTasks(t.Revision) {
		return false
	}

	current := m.facts(m.svc.Spec)
	if t.NodeID == "" {
		return slices.Equal(m.facts(m.svc.Revs[t.Revision]).constraints, current.constraints)
	}

	n := m.node(t.NodeID)
	return n == nil || current.Requirements == nil || current.Requirements.MatchesAll(n)
}
