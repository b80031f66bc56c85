package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/manager/api/health"
)

// printSurvival says where services run, and what the loss of a machine does to them. A cause that several share is said once.
func printSurvival(w io.Writer, services []service) {
	services = slices.DeleteFunc(slices.Clone(services), func(s service) bool { return s.Survival == nil })
	if len(services) == 0 {
		return
	}

	var risks []health.Risk
	stopped := map[health.Risk][]string{}
	for _, s := range services {
		for _, risk := range s.Survival.Risks {
			if stopped[risk] == nil {
				risks = append(risks, risk)
			}
			name := s.Name
			if risk.Slot != 0 {
				name = fmt.Sprintf("replica %d of %s", risk.Slot, name)
			}
			stopped[risk] = append(stopped[risk], name)
		}
	}

	fmt.Fprintln(w)
	if len(risks) > 0 && risks[0].Cause == health.RiskOnlyMachine {
		printWrapped(w, "Everything runs on the cluster's only machine, and stops if that is lost.")
		return
	}

	for _, s := range services {
		line := s.Name + " runs on " + listNodes(s.Survival.Nodes)
		if s.Survival.Survives {
			line += ", and survives the loss of any one machine"
		}
		if paths := s.Survival.StartsEmpty; len(paths) > 0 {
			line += ". A task that fails over starts empty in " + strings.Join(paths, ", ")
		}
		printWrapped(w, line+".")
	}
	for _, risk := range risks {
		printWrapped(w, fmt.Sprintf("Losing %s stops %s: %s.", risk.Node, strings.Join(stopped[risk], ", "), risk.Text))
		printWrapped(w, "  Fix: "+risk.Fix)
	}
}

func listNodes(hosts []string) string {
	const mostListed = 5
	if len(hosts) > mostListed {
		return fmt.Sprintf("%s and %d more", strings.Join(hosts[:mostListed], ", "), len(hosts)-mostListed)
	}
	return strings.Join(hosts, ", ")
}
