package answers

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rollout"
	"skein/manager/store"
	"skein/manager/store/canarystate"
	"skein/manager/store/dependson"
)

// Change is a deploy or a Rollout, as far as it has come.
type Change struct {
	Stack    string
	Services map[string]Phase // those that it changes, by name
	// Command decides which way through a fault names.
	Command Command
	// Beside has the updates by hand that run beside a deploy. Their own judge answers for their routes.
	Beside Rollout
	// Exempt names the services that it gives compare-answers: "off", whether or not they are written yet.
	Exempt []string
	// RollsBackFor reports whether the fault of a changed service would roll it all back. If it is nil, none would.
	RollsBackFor func(service string) bool
	// OnlyRetags reports whether a changed service keeps its image's content and its settings. If it is nil, none is known to.
	OnlyRetags func(service string) bool
}

// Command is the kind of command that has made a change.
type Command int

// The commands.
const (
	Deploy            Command = iota // or a rotation
	DockerStackDeploy                // which drops x-skein
	ServiceUpdate
)

// Phase is how far a change is with the tasks of one service.
type Phase int

// The phases.
const (
	Unchanged Phase = iota
	Planned         // the service is not written yet
	Starting        // no new task serves yet, or a job or a canary is running
	Rolling         // some new tasks serve
	Ready           // all do, and are being monitored
	Done
	Left // it has failed by its tasks, or somebody else has changed it, so its own routes say nothing
)

// stage is a point of a change at which each route is tested once.
type stage struct {
	ready bool // all new tasks serve
	done  int  // how many services are done, once all are; hooks and removals may add to them
}

func (c Change) stage() stage {
	switch {
	case c.has(Planned, Starting, Rolling):
		return stage{}
	case c.has(Ready):
		return stage{ready: true}
	}
	return stage{ready: true, done: len(c.Services)}
}

func (c Change) has(phases ...Phase) bool {
	for _, phase := range c.Services {
		if slices.Contains(phases, phase) {
			return true
		}
	}
	return false
}

// written returns the sorted names of the services that have been changed so far.
func (c Change) written() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Services)), func(name string) bool { return c.Services[name] == Planned })
}

func hasCanary(spec *swarm.ServiceSpec) bool {
	canary, _ := rollout.Parse(spec.Labels) // control has checked them
	return canary != nil
}

// Judges reports whether the verdict on the change depends on the answers of a routed service.
func (c Change) Judges(tx store.ReadTx, svc *store.Service) bool {
	phase := c.Services[svc.Name]
	if phase == Left || c.exempts(tx, svc.Name) || c.Beside.Owns(svc) {
		return false
	}
	if canary, _ := rollout.Parse(svc.Spec.Labels); canary != nil && phase != Unchanged {
		// Until its promotion a canary judges for itself. With the user's own limit it has the last word.
		running := canarystate.States.Get(tx, svc.Id).Value.Phase == canarystate.Running
		if running || rollout.HasMaxErrors(svc.Spec.Labels, canary) {
			return false
		}
	}
	if phase != Unchanged {
		return true
	}
	return len(c.written()) > 0 && !c.exempts(tx, c.BackendsOf(tx, svc)...)
}

// exempts reports whether one of some services is meant to cause errors.
func (c Change) exempts(tx store.ReadTx, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		svc := tx.ServiceByName(name)
		return slices.Contains(c.Exempt, name) || svc != nil && !rollout.ComparesAnswers(svc.Spec.Labels)
	})
}

// BackendsOf returns the other changed or removed services that a routed one may pass requests on to. If the file does not say, that
// is any but a job, or a worker that is changed with it to the same image.
func (c Change) BackendsOf(tx store.ReadTx, svc *store.Service) []string {
	return c.backendsAmong(tx, svc, c.written())
}

func (c Change) backendsAmong(tx store.ReadTx, svc *store.Service, names []string) []string {
	dependencies := dependson.Of(tx, c.Stack).All(svc.Name)
	var declared, possible []string
	for _, name := range names {
		switch other := tx.ServiceByName(name); {
		case name == svc.Name, other != nil && other.Job():
		case slices.Contains(dependencies, name):
			declared = append(declared, name)
		case other == nil, c.Services[svc.Name] == Unchanged, imageOf(other) != imageOf(svc):
			possible = append(possible, name)
		}
	}
	if len(declared) > 0 {
		return declared
	}
	return possible
}

func imageOf(svc *store.Service) string {
	if c := svc.Spec.TaskTemplate.ContainerSpec; c != nil {
		return c.Image
	}
	return ""
}
