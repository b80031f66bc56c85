package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rollout"
	"skein/manager/store"
	"skein/scheduler"

	"skein/manager/placement"
)

// Defaults where the spec says nothing, as Docker's.
const (
	defaultRestartDelay = 5 * time.Second
	defaultParallelism  = 1
)

// DefaultMonitor is how long an update watches a new task for failure if the spec sets no time. It is Docker's default.
const DefaultMonitor = 5 * time.Second

// minFactsGrowth is how many specs are added to the cache at least before it is searched for obsolete ones.
const minFactsGrowth = 16

// specFacts is what is derived once from a revision's spec.
type specFacts struct {
	constraints []scheduler.Constraint
	req         *scheduler.Requirements // nil when the spec cannot be honoured
	opts        serviceOptions
	canary      *rollout.Settings // nil: rolling updates
	task        string            // what a task is made of, but for the placement constraints
}

func (o *Orchestrator) facts(spec *swarm.ServiceSpec) *specFacts {
	if f := o.specs[spec]; f != nil {
		return f
	}
	f := &specFacts{task: fingerprint(spec), opts: serviceOptionsOf(spec.Labels)}
	f.canary, _ = rollout.Parse(spec.Labels) // control has checked them
	if req, err := placement.RequirementsOf(spec); err == nil {
		f.req, f.constraints = req, req.Constraints
	}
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

// class says how a revision's tasks compare with the current spec.
type class uint8

const (
	unknownClass    class = iota
	same                  // nothing to do
	otherConstraint       // the same if the node satisfies the new constraints
	other                 // to be updated
)

// classOf compares a revision with the current one. Every revision of a job is an execution of its own.
func (p *pass) classOf(revision uint64) class {
	if revision == p.svc.Revision {
		return same
	}
	if c := p.classes[revision]; c != unknownClass {
		return c
	}
	c := other
	if old := p.svc.Revs[revision]; !p.svc.Job() && old != nil && p.o.facts(old).task == p.o.facts(p.svc.Spec).task {
		c = otherConstraint
	}
	p.classes[revision] = c
	return c
}

// clean reports whether the task is what the current spec asks for.
func (p *pass) clean(t *store.Task) bool {
	switch p.classOf(t.Revision) {
	case same:
		return true
	case otherConstraint:
		if t.NodeID == "" {
			return slices.Equal(p.o.facts(p.svc.Revs[t.Revision]).constraints, p.o.facts(p.svc.Spec).constraints)
		}
		n := p.o.node(p.view, t.NodeID)
		return n == nil || p.matches(p.svc.Revision, &n.node)
	}
	return false
}

// restartPolicy is a restart policy with the defaults filled in.
type restartPolicy struct {
	condition   swarm.RestartPolicyCondition
	delay       time.Duration
	maxAttempts uint64 // 0 unlimited
	window      time.Duration
}

func restartPolicyOf(spec *swarm.ServiceSpec) restartPolicy {
	r := restartPolicy{condition: swarm.RestartPolicyConditionAny, delay: defaultRestartDelay}
	p := spec.TaskTemplate.RestartPolicy
	if p == nil {
		return r
	}
	r.condition = cmp.Or(p.Condition, r.condition)
	if p.Delay != nil {
		r.delay = *p.Delay
	}
	if p.MaxAttempts != nil {
		r.maxAttempts = *p.MaxAttempts
	}
	if p.Window != nil {
		r.window = *p.Window
	}
	return r
}

// updateConfig fills in the defaults of an update or rollback configuration.
func updateConfig(c *swarm.UpdateConfig) swarm.UpdateConfig {
	u := swarm.UpdateConfig{Parallelism: defaultParallelism}
	if c != nil {
		u = *c
	}
	u.FailureAction = cmp.Or(u.FailureAction, swarm.UpdateFailureActionPause)
	u.Monitor = cmp.Or(u.Monitor, DefaultMonitor)
	if u.Monitor <= u.Delay {
		u.Monitor = u.Delay + time.Second
	}
	u.Order = cmp.Or(u.Order, swarm.UpdateOrderStopFirst)
	return u
}
