package machine

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
)

const builtImage = "shop@sha256:01"

func (d simDaemon) dependents(ctx context.Context, id string) (endpoint.Removal, error) {
	return readSim(ctx, d, func(c *simCluster) (shown endpoint.Removal) {
		n := c.node(id)
		if n == nil {
			return shown
		}

		if d.defect != overlooksServices {
			shown = d.atRisk
		}
		if n.hasOnlyImage() && d.defect != overlooksImages {
			shown.Images = []string{builtImage}
		}
		return shown
	})
}

func (n *simNode) hasOnlyImage() bool { return time.Now().Before(n.imageCopiedAt) }

// onManagers returns a service that can run on these nodes while they are managers.
func onManagers(name string, nodeIDs ...string) endpoint.ServiceAtRisk {
	return endpoint.ServiceAtRisk{Name: name, Constraints: []string{"node.role == manager"}, Nodes: endpoint.SuitableNodes{AsManager: nodeIDs}}
}

// deployBefore gives a removal something to lose: a new image on its machine, and a database on the last of the other managers.
// It draws no random number, which would change the histories of the recorded seeds.
func (h *history) deployBefore(c *simCommand) {
	h.atRisk = endpoint.Removal{}
	if c.name != "rm" {
		return
	}

	for _, n := range h.ours.nodes {
		if slices.Contains(c.targets, n.server) {
			n.imageCopiedAt = time.Now().Add(20 * time.Second)
		} else if n.spec.Role == swarm.NodeRoleManager {
			h.atRisk.Services = []endpoint.ServiceAtRisk{onManagers("db", n.id)}
		}
	}
}

// checkServices accepts a warning only from the removal of a dead machine.
func (h *history) checkServices(output string) {
	wasWarned := strings.Contains(output, "nothing is uninstalled") && strings.Contains(output, "WARNING")
	for _, s := range h.atRisk.Services {
		if n := h.ours.node(s.Nodes.AsManager[0]); n.spec.Role != swarm.NodeRoleManager && !wasWarned {
			h.violate(servicesKeepANode, "service %s needs the manager %s", s.Name, n.id)
		}
	}
}
