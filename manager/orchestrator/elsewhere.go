// This file says which tasks would be replaced on another node if the daemon of theirs stayed away, and after what time their own node
// shall end them then, so that they do not run twice for long.
//
// It errs on the side of running twice: what may have no other place runs on. One value serves a term; not safe for concurrent use.

package orchestrator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/setting"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// defaultEndAfter leaves people a day to see that all daemons of a cluster are gone, with a bad setting say: then nobody replaces what ends.
var defaultEndAfter = setting.EndAfter.DefaultValue()

// options are what the labels of a service, a node or the cluster say; nil: nothing.
type options struct{ endAfter, downGrace *time.Duration }

func optionsOf(labels map[string]string) options {
	return options{endAfter: setting.EndAfter.Lookup(labels), downGrace: setting.DownGrace.Lookup(labels)}
}

func (o options) equal(p options) bool {
	return equal(o.endAfter, p.endAfter) && equal(o.downGrace, p.downGrace)
}

type node struct {
	rec  *store.Node
	opts options
	is   scheduler.Node
}

func nodeOf(rec *store.Node) node {
	return node{rec: rec, opts: optionsOf(rec.Labels), is: placement.NodeOf(rec)}
}

type revisionKey struct {
	service string
	number  uint64
}

type revision struct {
	opts      options // of the service as it is now
	elsewhere bool    // there are nodes enough for its tasks without one of them
}

// EndRules are made from the nodes, services and cluster of the last Refresh.
type EndRules struct {
	nodes     map[string]node
	ready     []*scheduler.Node
	cluster   options
	led       bool // also without any one of the managers
	revisions map[revisionKey]revision
}

// NewEndRules returns rules by which every task runs on, until Refresh.
func NewEndRules() *EndRules { return &EndRules{revisions: map[revisionKey]revision{}} }

// Refresh looks at the cluster anew and reports whether EndAfter may answer otherwise than before.
func (r *EndRules) Refresh(tx store.ReadTx) (changed bool) {
	was := *r
	r.nodes, r.ready, r.revisions = make(map[string]node, len(was.nodes)), nil, make(map[revisionKey]revision, len(was.revisions))
	managers, ready := 0, 0
	for _, rec := range tx.Nodes() {
		n, known := was.nodes[rec.Id]
		if n.rec != rec {
			now := nodeOf(rec)
			changed = changed || known && (!now.opts.equal(n.opts) || now.is.Role != n.is.Role)
			n = now
		}
		r.nodes[rec.Id] = n
		if n.is.State == scheduler.Ready {
			r.ready = append(r.ready, &n.is)
		}
		if n.is.Role == api.RoleManager {
			managers++
			if s := n.is.State; s != scheduler.Down && s != scheduler.Unknown {
				ready++
			}
		}
	}
	r.led = 2*(ready-1) > managers
	r.cluster = optionsOf(store.ClusterLabels(tx))
	for key := range was.revisions {
		r.revision(tx, key)
	}
	return changed || r.led != was.led || !r.cluster.equal(was.cluster) ||
		!maps.EqualFunc(r.revisions, was.revisions, func(a, b revision) bool { return a.elsewhere == b.elsewhere && a.opts.equal(b.opts) })
}

// EndAfter is how long a task outlives the daemon of its node; 0: for ever. Volumes are its node's to know.
func (r *EndRules) EndAfter(tx store.ReadTx, t *store.Task) time.Duration {
	if t.Slot == 0 || t.NodeID == "" || r.nodes == nil {
		return 0
	}
	n, known := r.nodes[t.NodeID]
	if !known { // it joined since
		rec := tx.Node(t.NodeID)
		if rec == nil {
			return 0
		}
		n = nodeOf(rec)
		r.nodes[t.NodeID] = n
	}
	if n.is.Role == api.RoleManager && !r.led {
		return 0
	}
	rev := r.revision(tx, revisionKey{t.ServiceID, t.Revision})
	if !rev.elsewhere {
		return 0
	}
	end := *cmp.Or(rev.opts.endAfter, n.opts.endAfter, r.cluster.endAfter, new(defaultEndAfter))
	grace := *cmp.Or(rev.opts.downGrace, n.opts.downGrace, r.cluster.downGrace, new(setting.DownGrace.DefaultValue()))
	if end == 0 {
		return 0
	}
	return end + grace // until then it is not replaced
}

// revision returns what is known of a revision, and finds it out when it is asked for first.
func (r *EndRules) revision(tx store.ReadTx, key revisionKey) revision {
	if known, ok := r.revisions[key]; ok {
		return known
	}
	svc := tx.Service(key.service)
	if svc == nil || svc.Revs[key.number] == nil {
		return revision{}
	}
	made := revision{opts: optionsOf(svc.Spec.Labels), elsewhere: svc.Spec.Labels[store.LabelVolumeGroup] == "" && r.placeable(svc.Revs[key.number])}
	r.revisions[key] = made
	return made
}

// placeable reports whether tasks are replaced, and have nodes enough without one of them. Whether there is room on those is not looked at.
func (r *EndRules) placeable(spec *swarm.ServiceSpec) bool {
	if p := spec.TaskTemplate.RestartPolicy; p != nil && p.Condition == swarm.RestartPolicyConditionNone {
		return false
	}
	req, err := placement.RequirementsOf(spec)
	if err != nil {
		return false
	}
	need, perNode := 2, req.MaxPerNode
	if len(req.Ports) > 0 { // each node has a port once
		perNode = 1
	}
	if m := spec.Mode.Replicated; perNode > 0 && m != nil && m.Replicas != nil {
		replicas := int(min(*m.Replicas, 1<<30))
		if load.Autoscaled(spec) {
			_, replicas = load.Bounds(spec)
		}
		need = max(need, (replicas+perNode-1)/perNode+1)
	}
	for _, n := range r.ready {
		if req.MatchesAll(n) && holds(n, req) {
			if need--; need == 0 {
				return true
			}
		}
	}
	return false
}

// holds reports whether an empty node would have what a task reserves.
func holds(n *scheduler.Node, req *scheduler.Requirements) bool {
	if req.Reserve.NanoCPUs > n.Total.NanoCPUs || req.Reserve.MemoryBytes > n.Total.MemoryBytes {
		return false
	}
	for _, want := range req.Generic {
		if !slices.ContainsFunc(n.Generic, func(c scheduler.Count) bool { return c.Kind == want.Kind && c.N >= want.N }) {
			return false
		}
	}
	return true
}
