package routes

import (
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
)

// comparisonLife is how long proxies are told of a comparison that was not renewed. A deploy renews it several times a second.
const comparisonLife = 3 * time.Second

// comparisons are the services whose answers a deploy is judging. They have their own mutex, since deploys name them inside a view.
type comparisons struct {
	mu        sync.Mutex
	byService map[string]comparison
}

type comparison struct {
	oldRevisions []uint64
	renewed      time.Time
}

// Comparing keeps the proxies from ejecting a service's tasks for the next seconds, except those of the old revisions.
func (p *Proxies) Comparing(serviceID string, oldRevisions []uint64) {
	c := &p.comparisons
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byService == nil {
		c.byService = map[string]comparison{}
	}
	c.byService[serviceID] = comparison{oldRevisions: slices.Clone(oldRevisions), renewed: time.Now()}
}

func (c *comparisons) current() map[string]*api.Comparison {
	c.mu.Lock()
	defer c.mu.Unlock()
	open := map[string]*api.Comparison{}
	for id, one := range c.byService {
		if time.Since(one.renewed) < comparisonLife {
			open[id] = &api.Comparison{OldRevisions: one.oldRevisions}
		} else {
			delete(c.byService, id)
		}
	}
	return open
}

// rebooting also asks for the drain, since an interrupted reboot leaves its label on a node that an admin has made active again.
func rebooting(n *store.Node) bool {
	return n.GetLabels()[route.LabelRebooting] != "" && n.GetAvailability() == string(swarm.NodeAvailabilityDrain)
}

// othersServe reports whether another node could take the clients of the given one. Reports are judged one at a time, so of several
// nodes that want to leave rotation, the last is told to stay.
func (t *term) othersServe(tx store.ReadTx, nodeID string) bool {
	cluster := store.ClusterLabels(tx)
	cutOffSince := t.reports[nodeID].cutOffSince
	for id, r := range t.reports {
		// A node whose peers have just died feels cut off too. Only a later report shows that one of them is alive.
		alive := r.fresh() && r.at.After(cutOffSince)
		sound := !r.CutOff && !r.Retiring && len(r.Problems) < maxProblems
		if id == nodeID || !alive || !sound {
			continue
		}
		if n := tx.Node(id); feature.IsReady(n) && !rebooting(n) && !route.Excluded(n.Labels, cluster) {
			return true
		}
	}
	return false
}
