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
	isRouted bool
	canary   *rollout.Settings // nil: rolling updates
}

func (c *cache) facts(spec *swarm.ServiceSpec) *specFacts {
	if f := c.specs[spec]; f != nil {
		return f
	}
	f := &specFacts{version: lineage.FactsOf(spec), isRouted: route.IsRouted(spec)}
	f.canary, _ = rollout.Parse(spec.Labels) // control has checked them
	f.req = f.version.Requirements
	c.specs[spec] = f
	return f
}

// forgetObsoleteFacts drops the facts of specs that the store no longer has, whenever the cache has grown by an eighth. Each deploy,
// scaling and run of a cron job makes a new spec, which the cache would keep in memory.
func (c *cache) forgetObsoleteFacts(view store.ReadTx) {
	if len(c.specs) < c.specsKept+max(c.specsKept/8, minFactsGrowth) {
		return
	}
	current := map[*swarm.ServiceSpec]*specFacts{}
	for _, svc := range view.Services() {
		for _, spec := range svc.Revs {
			if f := c.specs[spec]; f != nil {
				current[spec] = f
			}
		}
	}
	c.specs = current
	c.specsKept = len(current)
}

// matcher compares tasks with the spec of this view.
func (v *serviceView) matcher() *lineage.Matcher {
	if v.match != nil {
		return v.match
	}

	facts := func(spec *swarm.ServiceSpec) *lineage.Facts { return v.facts(spec).version }
	node := func(id string) *scheduler.Node {
		if n := v.node(v.view, id); n != nil {
			return &n.node
		}
		return nil
	}

	v.match = lineage.NewMatcher(v.svc, facts, node)
	return v.match
}

// clean reports whether the task is what the current spec asks for.
func (v *serviceView) clean(t *store.Task) bool { return v.matcher().UpToDate(t) }
