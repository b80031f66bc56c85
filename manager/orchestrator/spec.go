package orchestrator

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/scheduler"
)

// minFactsGrowth is how many specs are added to the cache at least before it is searched for obsolete ones.
const minFactsGrowth = 16

// specFacts is what is derived once from a revision's spec.
type specFacts struct {
	version  *lineage.Facts
	req      *scheduler.Requirements // nil when the spec cannot be honoured
	opts     serviceOptions
	isRouted bool
	canary   *rollout.Settings // nil: rolling updates
}

func (o *Orchestrator) facts(spec *swarm.ServiceSpec) *specFacts {
	if f := o.specs[spec]; f != nil {
		return f
	}
	f := &specFacts{version: lineage.FactsOf(spec), opts: serviceOptionsOf(spec.Labels), isRouted: route.IsRouted(spec)}
	f.canary, _ = rollout.Parse(spec.Labels) // control has checked them
	f.req = f.version.Requirements
	o.specs[spec] = f
	return f
}

// forgetObsoleteFacts drops the facts of specs that the store no longer has, whenever the cache has grown by an eighth. Each deploy,
// scaling and run of a cron job makes a new spec, which the cache would keep in memory.
func (o *Orchestrator) forgetObsoleteFacts(view store.ReadTx) {
	if len(o.specs) < o.specsKept+max(o.specsKept/8, minFactsGrowth) {
		return
	}
	current := map[*swarm.ServiceSpec]*specFacts{}
	for _, svc := range view.Services() {
		for _, spec := range svc.Revs {
			if f := o.specs[spec]; f != nil {
				current[spec] = f
			}
		}
	}
	o.specs = current
	o.specsKept = len(current)
}

// matcher compares tasks with the spec of this pass.
func (p *pass) matcher() *lineage.Matcher {
	if p.match != nil {
		return p.match
	}

	facts := func(spec *swarm.ServiceSpec) *lineage.Facts { return p.o.facts(spec).version }
	node := func(id string) *scheduler.Node {
		if n := p.o.node(p.view, id); n != nil {
			return &n.node
		}
		return nil
	}

	p.match = lineage.NewMatcher(p.svc, facts, node)
	return p.match
}

// clean reports whether the task is what the current spec asks for.
func (p *pass) clean(t *store.Task) bool { return p.matcher().UpToDate(t) }
