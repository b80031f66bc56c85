package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// GlobalConstraints names the global services and jobs of a deploy whose constraints match no node. They get no task that could say so.
// It needs a Cluster that still has the services as they are.
func GlobalConstraints(c *Change, to Reader) {
	for _, st := range c.Steps {
		spec := c.Target.Services[st.Name].Spec
		if st.Action == "" || spec == nil || !isGlobalWithoutNode(c.Cluster, spec) {
			continue
		}

		cause := fmt.Sprintf("no node matches its constraints (%s)", strings.Join(sortedConstraints(spec), ", "))

		// To the other commands a constraint is an order, as it is to Docker.
		if c.Intent != project.IntentDeploy || !constraintsTakeOffline(c.Cluster, spec) {
			to.NoticeAbout(project.Warns, st.Name, cause+`, so it runs nowhere. Correct them, or label a node with "skein node update --label-add"`)
			continue
		}

		text := fmt.Sprintf(`service %s would stop serving: %s. Correct them, or label a node first. `+
			`To park the service on purpose, use "skein service update --constraint-add"`, st.Name, cause)
		to.Refuse(text)
	}
}

// isGlobalWithoutNode also counts nodes that are down or drained: a constraint that matches one is no typo.
func isGlobalWithoutNode(tx store.ReadTx, spec *swarm.ServiceSpec) bool {
	if spec.Mode.Global == nil && spec.Mode.GlobalJob == nil {
		return false
	}
	req, err := placement.RequirementsOf(spec)
	if err != nil {
		return false // control has checked the spec
	}

	constraints := scheduler.Requirements{Constraints: req.Constraints}
	return !slices.ContainsFunc(tx.Nodes(), func(record *store.Node) bool {
		node := placement.NodeOf(record)
		return constraints.MatchesAll(&node)
	})
}

// constraintsTakeOffline reports whether a spec without a node changes the constraints of a service that serves a port or a route.
func constraintsTakeOffline(tx store.ReadTx, spec *swarm.ServiceSpec) bool {
	have := tx.ServiceByName(spec.Name)
	if have == nil || have.Job() || slices.Equal(sortedConstraints(have.Spec), sortedConstraints(spec)) {
		return false
	}

	publishes := have.Spec.EndpointSpec != nil && len(have.Spec.EndpointSpec.Ports) > 0
	if !publishes && !route.IsRouted(have.Spec) {
		return false
	}
	return slices.ContainsFunc(tx.TasksByService(have.Id), ledger.KeepsRunning)
}

func sortedConstraints(spec *swarm.ServiceSpec) []string {
	if spec.TaskTemplate.Placement == nil {
		return nil
	}
	return slices.Sorted(slices.Values(spec.TaskTemplate.Placement.Constraints))
}
