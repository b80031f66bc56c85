package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// Phases of a deploy. Each begins when those before it are done.
const (
	phaseBefore = iota // the hooks, and what they depend on
	phaseMain
	phaseAfter
	phasePrune // last: a service that is made again loses its addresses
)

// order gives the steps their phases and conditions, and sorts them. It returns them in waves, of which each waits only for earlier ones.
// The gaps are where that order leaves a route open for a while.
func order(rec *record, before, target revision) (waves [][]*step, gaps []Gap, _ error) {
	setConditions(rec, before, target)
	setPhases(rec, target)
	gaps = handOverGates(rec, before, target)
	left := slices.SortedFunc(slices.Values(rec.Steps), func(a, b *step) int { return cmp.Or(a.Phase-b.Phase, cmp.Compare(a.Name, b.Name)) })
	placed := map[string]bool{}
	for len(left) > 0 {
		var wave, rest []*step
		var names []string
		for _, st := range left {
			if st.Phase == left[0].Phase && !slices.ContainsFunc(keys(st.After), func(name string) bool { return !placed[name] }) {
				wave = append(wave, st)
			} else {
				rest, names = append(rest, st), append(names, st.Name)
			}
		}
		if wave == nil {
			return nil, nil, errkind.Invalid("services wait for each other, by depends_on, as hooks, or to take over a port or a volume: see %.500s", strings.Join(names, ", "))
		}
		for _, st := range wave {
			placed[st.Name] = true
		}
		waves, left = append(waves, wave), rest
	}
	rec.Steps = slices.Concat(waves...)
	return waves, gaps, nil
}

// setConditions has a service wait for those that it depends on, and for those that give up a port or a volume which it takes.
func setConditions(rec *record, before, target revision) {
	freed := map[string]string{}
	for _, st := range rec.Steps {
		kept := ports(target.Services[st.Name].Spec)
		for port := range ports(before.Services[st.Name].Spec) {
			if !kept[port] {
				freed[port] = st.Name
			}
		}
	}
	for _, st := range rec.Steps {
		st.After = map[string]string{}
		for port := range ports(target.Services[st.Name].Spec) {
			if holder := freed[port]; holder != "" {
				st.After[holder] = written
			}
		}
		for _, other := range rec.Steps {
			if !takesOverData(before.Services[st.Name].Spec, target.Services[st.Name].Spec, before.Services[other.Name].Spec, target.Services[other.Name].Spec) {
				continue
			}
			st.After[other.Name] = project.Healthy // then its former tasks were told to stop, and nodes wait for those
			if other.Action == project.Remove {
				st.After[other.Name] = written
			}
		}
		for name, condition := range target.Services[st.Name].DependsOn {
			if rec.step(name) != nil { // a rollback has no steps for jobs
				st.After[name] = condition
			}
		}
	}
}

// takesOverData reports whether one service begins to write to what another stops writing to, as when a service is renamed.
func takesOverData(takerBefore, taker, giverBefore, giver *swarm.ServiceSpec) bool {
	if volumes.TakesOverDatabase(takerBefore, taker, giverBefore, giver) {
		return true
	}
	if taker == nil || giverBefore == nil || taker.Labels[volume.LabelWriters] == volume.WritersMany {
		return false
	}
	writes := func(spec *swarm.ServiceSpec, name string) bool {
		return slices.ContainsFunc(volumes.Needs(spec, "", 1), func(n volumes.Need) bool { return n.Name == name && n.Writes })
	}
	return slices.ContainsFunc(volumes.Needs(taker, "", 1), func(n volumes.Need) bool {
		return n.Writes && !writes(takerBefore, n.Name) && writes(giverBefore, n.Name) && !writes(giver, n.Name)
	})
}

func setPhases(rec *record, target revision) {
	for _, st := range rec.Steps {
		switch hook := hookOf(target.Services[st.Name].Spec); {
		case hook == project.HookBefore, hook == project.HookMask:
			st.Phase = phaseBefore
		case hook == project.HookAfter:
			st.Phase = phaseAfter
		case st.Action == project.Remove && !rec.isStackDeploy(): // scripts expect stack deploy --prune to have removed it on return
			st.Phase = phasePrune
		default:
			st.Phase = phaseMain
		}
	}
	var bringForward func(*step)
	bringForward = func(st *step) {
		for name := range st.After {
			if other := rec.step(name); other.Phase > st.Phase && other.Phase != phaseAfter {
				other.Phase = st.Phase
				bringForward(other)
			}
		}
	}
	for _, st := range rec.Steps {
		bringForward(st)
	}
}

func ports(spec *swarm.ServiceSpec) map[string]bool {
	set := map[string]bool{}
	if spec == nil || spec.EndpointSpec == nil {
		return set
	}
	for _, p := range spec.EndpointSpec.Ports {
		if p.PublishedPort != 0 {
			set[fmt.Sprint(p.PublishedPort, cmp.Or(p.Protocol, network.TCP))] = true
		}
	}
	return set
}
