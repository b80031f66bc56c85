package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/runtime/errkind"
)

// order gives the steps their phases and conditions, and sorts them. It returns them in waves, of which each waits only for earlier ones.
// The gaps are where that order leaves a route open for a while.
func order(rec *ledger.Record, before, target ledger.Revision) (waves [][]*ledger.Step, gaps []review.Gap, _ error) {
	setConditions(rec, before, target)
	setPhases(rec, target)
	gaps = handOverGates(rec, before, target)
	left := slices.SortedFunc(slices.Values(rec.Steps), func(a, b *ledger.Step) int { return cmp.Or(a.Phase-b.Phase, cmp.Compare(a.Name, b.Name)) })
	placed := map[string]bool{}
	for len(left) > 0 {
		var wave, rest []*ledger.Step
		var names []string
		for _, st := range left {
			if st.Phase == left[0].Phase && !slices.ContainsFunc(ledger.SortedKeys(st.After), func(name string) bool { return !placed[name] }) {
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
func setConditions(rec *ledger.Record, before, target ledger.Revision) {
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
				st.After[holder] = ledger.WhenWritten
			}
		}
		for _, other := range rec.Steps {
			if !ledger.TakesOverData(before.Services[st.Name].Spec, target.Services[st.Name].Spec, before.Services[other.Name].Spec, target.Services[other.Name].Spec) {
				continue
			}
			st.After[other.Name] = project.Healthy // then its former tasks were told to stop, and nodes wait for those
			if other.Action == project.Remove {
				st.After[other.Name] = ledger.WhenWritten
			}
		}
		for name, condition := range target.Services[st.Name].DependsOn {
			if rec.Step(name) != nil { // a rollback has no steps for jobs
				st.After[name] = condition
			}
		}
	}
}

func setPhases(rec *ledger.Record, target ledger.Revision) {
	for _, st := range rec.Steps {
		switch hook := ledger.HookOf(target.Services[st.Name].Spec); {
		case hook == project.HookBefore, hook == project.HookMask:
			st.Phase = ledger.PhaseBefore
		case hook == project.HookAfter:
			st.Phase = ledger.PhaseAfter
		case st.Action == project.Remove && !rec.IsStackDeploy(): // scripts expect stack deploy --prune to have removed it on return
			st.Phase = ledger.PhasePrune
		default:
			st.Phase = ledger.PhaseMain
		}
	}
	var bringForward func(*ledger.Step)
	bringForward = func(st *ledger.Step) {
		for name := range st.After {
			if other := rec.Step(name); other.Phase > st.Phase && other.Phase != ledger.PhaseAfter {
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
