package images

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"github.com/containerd/platforms"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// plansPerPeriod is how often the plan is made in the time in which every node reports once.
const plansPerPeriod = 4

// failoverPlan says which nodes are to copy which images of registries, so that a failover needs no registry.
// Making it compares services with nodes. It therefore serves many reports, each of which only looks up its node.
type failoverPlan struct {
	made     time.Time
	services map[string][]*movable     // by the digests of their images
	running  map[string]bool           // by digest
	nodes    map[string]*readyNode     // by id
	orders   map[string][]failoverCopy // by node; nil until the takers are chosen
}

// readyNode is a node that is up, decoded once for a plan.
type readyNode struct {
	scheduler.Node
	active bool
	arch   string // as images spell it
}

// failoverCopy is the variant of an image for one architecture.
type failoverCopy struct {
	imageName
	platform string
	size     int64
}

// readFailover begins a new plan if the last one is due.
func (k *keeper) readFailover(tx store.ReadTx, now time.Time) {
	if k.failover != nil && now.Sub(k.failover.made) < syncPeriod(len(k.nodes))/plansPerPeriod {
		return
	}

	list, running := readMovable(tx)
	k.failover = &failoverPlan{made: now, running: running, services: map[string][]*movable{}, nodes: map[string]*readyNode{}}
	for _, m := range list {
		for _, image := range m.images {
			k.failover.services[image.digest] = append(k.failover.services[image.digest], m)
		}
	}
}

// planFailover completes a plan. It needs no view of the store.
func (k *keeper) planFailover(now time.Time) {
	plan := k.failover
	if plan.orders != nil {
		return
	}
	plan.orders = map[string][]failoverCopy{}

	holders := map[string][]*readyNode{} // by digest
	allReported := true
	for _, stored := range k.nodes {
		if !isReady(stored) {
			continue
		}
		node := &readyNode{Node: placement.NodeOf(stored), active: stored.Availability == string(swarm.NodeAvailabilityActive)}
		node.arch = platforms.Normalize(platforms.Platform{Architecture: node.Platform.Arch}).Architecture
		plan.nodes[node.ID] = node

		if k.reports[node.ID] == nil {
			allReported = false
			continue
		}
		for digest := range k.reports[node.ID].images {
			holders[digest] = append(holders[digest], node)
		}
	}

	// A node that has not yet reported to a new leader may have the second copy.
	if !allReported && now.Sub(k.began) < max(firstReports, syncPeriod(len(k.nodes))) {
		return
	}
	for _, digest := range slices.Sorted(maps.Keys(plan.services)) {
		if k.catalog.own[digest] == nil && len(holders[digest]) > 0 {
			k.planImage(digest, holders[digest])
		}
	}
}

// planImage orders the copies of one image that its services lack.
func (k *keeper) planImage(digest string, holders []*readyNode) {
	plan := k.failover
	variants := map[string]failoverCopy{} // by architecture: only what some node has can be copied
	covered := map[*readyNode]bool{}      // those that have their variant, or are to get it
	for _, node := range holders {
		held := k.held(node.ID, digest)
		for _, name := range held.Platforms {
			platform, err := platforms.Parse(name)
			if err != nil {
				continue
			}
			arch := platform.Architecture
			variants[arch] = failoverCopy{imageName{digest: digest}, name, max(held.Size, variants[arch].size)}
			if arch == node.arch {
				covered[node] = true
			}
		}
	}

	for _, m := range plan.services[digest] {
		image := m.images[slices.IndexFunc(m.images, func(name imageName) bool { return name.digest == digest })]
		canTake := func(node *readyNode) bool {
			return !covered[node] && k.reports[node.ID].accepts(variants[node.arch])
		}
		for _, node := range plan.takers(m, image.repository, covered, canTake) {
			order := variants[node.arch]
			order.imageName = image
			plan.orders[node.ID] = append(plan.orders[node.ID], order)
			covered[node] = true
		}
	}
}

// takers chooses the nodes that are to get an image of a service.
func (p *failoverPlan) takers(m *movable, repository string, covered map[*readyNode]bool, canTake func(*readyNode) bool) (takers []*readyNode) {
	// A task that a volume holds can go only to its standby, however many other nodes have the image.
	for _, id := range m.standbys {
		if node := p.nodes[id]; node != nil && m.couldRun(node) && canTake(node) && !slices.Contains(takers, node) {
			takers = append(takers, node)
		}
	}

	missing := wantedCopies - len(takers)
	for node := range covered {
		if missing > 0 && m.couldRun(node) {
			missing--
		}
	}
	if !m.free || missing <= 0 {
		return takers
	}

	var candidates []*readyNode
	weights := map[*readyNode]string{}
	for _, node := range p.nodes {
		if m.couldRun(node) && canTake(node) && !slices.Contains(takers, node) {
			candidates = append(candidates, node)
			weights[node] = copyWeight(node.ID, repository)
		}
	}

	// A node with a task will need the image anyway. Managers come last, because their disks hold the cluster's state.
	preference := func(a, b *readyNode) int {
		return cmp.Or(
			trueFirst(m.runsOn[a.ID], m.runsOn[b.ID]),
			trueFirst(a.Role != api.RoleManager, b.Role != api.RoleManager),
			cmp.Compare(weights[a], weights[b]),
		)
	}
	for range min(missing, len(candidates)) {
		best := slices.MinFunc(candidates, preference)
		takers = append(takers, best)
		candidates = slices.DeleteFunc(candidates, func(node *readyNode) bool { return node == best })
	}
	return takers
}

// copyWeight orders equal nodes in the same way for all images of a repository, so that these share their layers.
func copyWeight(node, repository string) string {
	sum := sha256.Sum256([]byte(node + repository))
	return string(sum[:])
}

// accepts reports whether a node has offered room for a copy.
func (r *report) accepts(c failoverCopy) bool {
	if r == nil || !r.offer.GetTakesCopies() || slices.Contains(r.offer.Except, c.digest) {
		return false
	}
	return c.size > 0 && c.size <= r.offer.Room
}

// couldRun reports whether a node could run one of the movable services of an image.
func (p *failoverPlan) couldRun(nodeID, digest string) bool {
	node := p.nodes[nodeID]
	return node != nil && slices.ContainsFunc(p.services[digest], func(m *movable) bool { return m.couldRun(node) })
}

// nextFailoverCopy is the first order for a node that still holds after its latest report, or nil.
func (k *keeper) nextFailoverCopy(node string) *api.ImageCopy {
	for _, order := range k.failover.orders[node] {
		isDone := slices.Contains(k.held(node, order.digest).GetPlatforms(), order.platform)
		if !isDone && k.reports[node].accepts(order) {
			return &api.ImageCopy{Repository: order.repository, Digest: order.digest, Platforms: []string{order.platform}, ForFailover: true}
		}
	}
	return nil
}

// surplus lists the failover copies of a node that no service runs.
func (p *failoverPlan) surplus(r *api.SyncImagesRequest) (digests []string) {
	for _, held := range r.Images {
		if held.FailoverCopy && !p.running[held.Digest] {
			digests = append(digests, held.Digest)
		}
	}
	return digests
}
