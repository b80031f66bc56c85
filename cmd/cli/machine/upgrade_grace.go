package machine

import (
	"cmp"
	"context"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

const (
	// restartGrace is how long a node keeps its tasks while an upgrade restarts its daemon.
	restartGrace = time.Minute
	// labelUpgrading marks a node whose down-grace is that of an upgrade. It has the node's former value, or noFormerGrace.
	labelUpgrading = "machine.upgrading"
	noFormerGrace  = "unset"
)

var labelDownGrace = setting.DownGrace.Label("")

// raiseGrace changes a node's labels so that its tasks stay for restartGrace. It never shortens the owner's grace.
func raiseGrace(labels, clusterLabels map[string]string) {
	restoreGrace(labels)
	grace := cmp.Or(setting.DownGrace.Lookup(labels), setting.DownGrace.Lookup(clusterLabels))
	if grace != nil && *grace >= restartGrace {
		return
	}
	labels[labelUpgrading] = cmp.Or(labels[labelDownGrace], noFormerGrace)
	labels[labelDownGrace] = restartGrace.String()
}

// restoreGrace undoes raiseGrace. A value that the owner has set since then stays.
func restoreGrace(labels map[string]string) {
	former := labels[labelUpgrading]
	delete(labels, labelUpgrading)
	if former == "" || labels[labelDownGrace] != restartGrace.String() {
		return
	}
	if former == noFormerGrace {
		delete(labels, labelDownGrace)
	} else {
		labels[labelDownGrace] = former
	}
}

// BeforeRestart implements upgrade.Cluster.
func (c upgradingCluster) BeforeRestart(ctx context.Context, nodeID string) error {
	if err := c.confirmLock(ctx); err != nil {
		return err
	}
	c.restoreGraces(ctx)
	n, _ := c.node(nodeID)
	// A held worker is not ready, but has tasks to lose.
	if !isReady(n) && !isHeldForAge(n) {
		return nil
	}
	err := c.updateNode(ctx, nodeID, func(s *swarm.NodeSpec) { raiseGrace(s.Labels, c.swarm.Spec.Labels) })
	if err != nil && !c.holdsLock && ctx.Err() == nil {
		// The cluster has refused the lock too. An upgrade needs no more than to read it.
		c.warn("the tasks of node %s are replaced if its daemon restarts slowly: %v", nameOf(n), err)
		return nil
	}
	return err
}

// restoreGraces ends the grace of each node that is back. Every verb does so, because an interrupted upgrade cannot: its install goes on.
func (p *planner) restoreGraces(ctx context.Context) {
	for _, n := range p.nodes {
		if n.Spec.Labels[labelUpgrading] == "" || !isReady(n) {
			continue
		}
		err := p.updateNode(ctx, n.ID, func(s *swarm.NodeSpec) { restoreGrace(s.Labels) })
		if err != nil && ctx.Err() == nil {
			p.warn(`node %s keeps the label %s of its upgrade until you run "skein upgrade" again: %v`, nameOf(n), labelDownGrace, err)
		}
	}
}
