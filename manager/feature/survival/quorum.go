// This file finds out what a service does when the managers lose their quorum with a node.

package survival

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
)

// quorumNodes returns the ids of the managers that are up, if a majority needs every one of them.
func quorumNodes(nodes []*store.Node) (up []string) {
	managers := 0
	for _, n := range nodes {
		if n.Role != api.RoleManager {
			continue
		}
		managers++
		if feature.IsReady(n) {
			up = append(up, n.Id)
		}
	}

	if len(up)-1 > managers/2 {
		return nil
	}
	return up
}

// outlivesQuorum reports whether a task of the service runs on without a node and without a leader.
func (s service) outlivesQuorum(lostID string) bool {
	for t := range s.runningTasks {
		if t.NodeID != lostID && !s.losesLease(t, lostID) {
			return true
		}
	}
	return false
}

// losesLease reports whether a task needs a lease that nobody would renew. Without a leader only its witness can.
func (s service) losesLease(t *store.Task, lostID string) bool {
	names := volumes.Open(s.tx, nil).HeldBy(s.Service, t)
	for _, d := range disksOf(s.tx, t) {
		names = append(names, volume.LocalName(d.ID))
	}

	return slices.ContainsFunc(names, func(name string) bool {
		witness := leases.WitnessOf(s.tx, t.NodeID, name)
		hasWitness := witness != lostID && feature.IsReady(s.tx.Node(witness))
		return leases.InForce(s.tx, t.NodeID, name) > 0 && !hasWitness
	})
}

func (s service) quorumRisk(lostID string) health.Risk {
	effect := "nothing is rescheduled"
	if !slices.Equal(s.nodeIDs, []string{lostID}) {
		effect = "nobody renews the lease of the service's volume"
	}

	host := hostname(s.tx.Node(lostID))
	return health.Risk{Node: host, Cause: health.RiskQuorum, Text: "without " + host + " the managers have no quorum, so " + effect, Fix: quorumAdvice(s.tx.Nodes())}
}

func quorumAdvice(nodes []*store.Node) string {
	var down []string
	for _, n := range nodes {
		if n.Role == api.RoleManager && !feature.IsReady(n) {
			down = append(down, hostname(n))
		}
	}

	switch {
	case len(down) > 0:
		// A fourth manager beside one that is down would raise the majority too.
		return "start " + strings.Join(down, " or ") + ` again. If it is lost, see "skein machine replace"`
	case len(nodes) < 3:
		return `run three managers, on three machines: see "skein machine add"`
	}
	return `keep three managers running: "skein node promote NODE" adds one`
}
