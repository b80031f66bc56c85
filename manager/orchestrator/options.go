package orchestrator

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
	"skein/manager/store"
)

const (
	// leastRate is how many tasks of a service may be replaced in a second, at least.
	leastRate = 500
	// rateShare is the share of its slots, one in so many, that may be replaced in a second.
	rateShare = 10
)

// serviceOptions are those that a service sets for itself.
type serviceOptions struct {
	drainParallelism *int
	drainOrder       swarm.UpdateOrder
	downGrace        *time.Duration
	replaceRate      *int
}

func serviceOptionsOf(labels map[string]string) serviceOptions {
	return serviceOptions{
		drainParallelism: setting.DrainParallelism.Lookup(labels), drainOrder: swarm.UpdateOrder(setting.DrainOrder.Get(labels)),
		downGrace: setting.DownGrace.Lookup(labels), replaceRate: setting.ReplaceRate.Lookup(labels),
	}
}

// nodeOptions are those of a node.
type nodeOptions struct {
	drainParallelism       *int
	downGrace, orphanAfter *time.Duration
}

func nodeOptionsOf(n *store.Node) nodeOptions {
	return nodeOptions{drainParallelism: setting.DrainParallelism.Lookup(n.Labels), downGrace: setting.DownGrace.Lookup(n.Labels),
		orphanAfter: setting.OrphanAfter.Lookup(n.Labels)}
}

// clusterOptions are those of all that say nothing of their own.
type clusterOptions struct {
	rec *store.Cluster
	nodeOptions
	replaceRate *int
	history     int // negative: no limit
}

// read takes the record in and reports whether any option changed.
func (c *clusterOptions) read(rec *store.Cluster) bool {
	if rec == c.rec && rec != nil {
		return false
	}
	var spec swarm.Spec
	if rec == nil || json.Unmarshal(rec.SpecJson, &spec) != nil {
		spec = swarm.Spec{}
	}
	next := clusterOptions{rec: rec, history: defaultHistory, replaceRate: setting.ReplaceRate.Lookup(spec.Labels)}
	next.nodeOptions = nodeOptionsOf(&store.Node{Labels: spec.Labels})
	if n := spec.Orchestration.TaskHistoryRetentionLimit; n != nil {
		next.history = int(*n)
	}
	same := c.rec != nil && equal(c.drainParallelism, next.drainParallelism) && equal(c.downGrace, next.downGrace) &&
		equal(c.orphanAfter, next.orphanAfter) && equal(c.replaceRate, next.replaceRate) && c.history == next.history
	*c = next
	return !same
}

// clusterOptions are read only when they are needed. Within a step of the controller they are known already.
func (v *serviceView) clusterOptions() *clusterOptions {
	v.cluster.read(v.view.Cluster())
	return &v.cluster
}

func equal[T comparable](a, b *T) bool { return a == b || (a != nil && b != nil && *a == *b) }

// downSince is 0 for a node that is not down.
func (n *knownNode) downSince() int64 { return downSince(n.rec) }

func downSince(rec *store.Node) int64 {
	switch rec.GetStatus().GetState() {
	case string(swarm.NodeStateDown), string(swarm.NodeStateDisconnected):
		if since := rec.Status.Since; since != 0 {
			return since
		}
		return max(1, rec.Meta.GetUpdated()) // from before nodes knew
	}
	return 0
}

// downGrace is how long the service's tasks stay where they are after their node went down.
func (v *serviceView) downGrace(n *knownNode) time.Duration {
	if set := cmp.Or(v.opts.downGrace, n.opts.downGrace, v.clusterOptions().downGrace); set != nil {
		return *set
	}
	return setting.DownGrace.DefaultValue()
}

// replaceRate is how many tasks of the service may be replaced in a second, 0 any number.
func (p *pass) replaceRate() int {
	if set := cmp.Or(p.opts.replaceRate, p.clusterOptions().replaceRate); set != nil {
		return *set
	}
	return max(leastRate, p.sum.filled.count/rateShare)
}
