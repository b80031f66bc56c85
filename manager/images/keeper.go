package images

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	wantedCopies = 2
	unusedFor    = time.Hour        // until an image without name or need is old: a deploy may have pinned it and not be stored yet
	reportLasts  = 10 * time.Minute // the report of a node that is silent for longer says nothing of its images
	firstReports = 30 * time.Second // for which a new leader waits for all nodes before it orders copies
	maxWrites    = 500              // records in one transaction
)

// keeper decides, for one term, which of the cluster's images stay, which are old, and who copies what. It does no I/O and has no clock.
type keeper struct {
	mu      sync.Mutex // held by the caller
	began   time.Time
	catalog *catalog
	needs   memo[[]need]
	decoded memo[record]
	nodes   []*store.Node
	reports map[string]*report   // by node
	unused  map[string]time.Time // since when, by digest. Not stored: a new leader, or one of a restored backup, begins again

	failover *failoverPlan
}

// report is what a node said last.
type report struct {
	at     time.Time
	images map[string]*api.HeldImage
	offer  *api.CopyOffer
}

// takes reports whether the node would fetch a copy of an image. r may be nil.
func (r *report) takes(n need, size int64) bool {
	if r == nil || !r.offer.GetTakesCopies() || slices.Contains(r.offer.Except, n.digest) {
		return false
	}

	// Nodes take copies on disks that are full enough to remove old versions, and would fetch and remove those in turns.
	return !n.isOfHistory() || r.hasRoomFor(size)
}

func (r *report) hasRoomFor(size int64) bool { return r.offer.GetTakesCopies() && r.offer.Room > size }

func newKeeper(now time.Time) *keeper {
	return &keeper{began: now, reports: map[string]*report{}}
}

// read catches up with the store.
func (k *keeper) read(tx store.ReadTx, now time.Time) {
	maps.DeleteFunc(k.reports, func(id string, r *report) bool { return tx.Node(id) == nil || now.Sub(r.at) > reportLasts })
	if k.catalog != nil && k.catalog.version == tx.Version() {
		return
	}
	k.catalog, k.nodes = readCatalog(tx, &k.needs, &k.decoded), tx.Nodes()
	unused := map[string]time.Time{}
	for digest := range k.catalog.own {
		if k.catalog.unused(digest) {
			unused[digest] = cmp.Or(k.unused[digest], now)
		}
	}
	k.unused = unused
}

// take notes a node's report.
func (k *keeper) take(r *api.SyncImagesRequest, now time.Time) {
	next := &report{at: now, images: map[string]*api.HeldImage{}, offer: r.Offer}
	last := k.reports[r.NodeId]
	if r.Offer == nil && last != nil {
		next.offer = last.offer
	}
	for _, h := range r.Images {
		if !h.Leaving {
			next.images[h.Digest] = h
		}
	}
	k.reports[r.NodeId] = next
}

// held is a node's copy of an image; nil if it has none, or does not say.
func (k *keeper) held(node, digest string) *api.HeldImage {
	r := k.reports[node]
	if r == nil {
		return nil
	}
	return r.images[digest]
}

func isReady(n *store.Node) bool { return n.GetStatus().GetState() == "ready" }

// judge says which of a node's images are needed, and which are old. Of any other it says nothing.
// An old version is both: a prune leaves it, and a full disk does not.
func (k *keeper) judge(r *api.SyncImagesRequest, expendable *expendables, now time.Time) (needed []*api.NeededImage, old []*api.OldImage) {
	own := k.catalog.own
	for _, h := range r.Images {
		n, isNeeded := k.catalog.need(h)
		img := own[h.Digest]
		switch {
		case isNeeded && (img != nil || !h.Pulled || n.stopped && !h.Leaving):
			elsewhere := h.Leaving && slices.ContainsFunc(k.nodes, func(o *store.Node) bool { return isReady(o) && k.held(o.Id, h.Digest) != nil })
			needed = append(needed, &api.NeededImage{Digest: h.Digest, By: n.by, Elsewhere: elsewhere, ForRollback: !n.current})

			// A node that is about to remove images makes no offer. Routine reports are not worth working out every rollback.
			if r.Offer == nil && expendable.has(r.NodeId, h) {
				old = append(old, &api.OldImage{Digest: h.Digest, Names: img.Names, Named: true})
			}
		case !isNeeded && img != nil && k.isOld(r.NodeId, h.Digest, now):
			old = append(old, &api.OldImage{Digest: h.Digest, Names: img.Names, Named: img.named && !k.isCopy(r.NodeId, h.Digest)})
		}
	}
	slices.SortFunc(old, func(a, b *api.OldImage) int { return k.catalog.lastUse(a.Digest).Compare(k.catalog.lastUse(b.Digest)) })
	return needed, old
}

// isCopy reports whether an image of the cluster was made on another node, which still has it.
func (k *keeper) isCopy(node, digest string) bool {
	origin := k.catalog.own[digest].Node
	return node != origin && k.held(origin, digest) != nil
}

// isIrreplaceable reports whether a node's image is more than the result of a build, and may exist nowhere else. Of such an image only
// the copies go, and only while the original is there.
func (k *keeper) isIrreplaceable(node, digest string) bool {
	img := k.catalog.own[digest]
	return (!img.Built || img.chosen) && !k.isCopy(node, digest)
}

// isOld reports whether a node may remove an image of the cluster that nothing needs.
func (k *keeper) isOld(node, digest string, now time.Time) bool {
	img := k.catalog.own[digest]
	if k.isIrreplaceable(node, digest) {
		return false
	}
	if img.named {
		return img.behind && img.inUse
	}
	return img.behind || now.Sub(k.unused[digest]) >= unusedFor && now.Sub(img.Named) >= unusedFor
}

// nextCopy is an image that a node is to fetch because too few have it, or nil. sources lists the nodes that can send an image, of any version.
func (k *keeper) nextCopy(node string, sources func(digest string) []string, now time.Time) *api.ImageCopy {
	ready := slices.DeleteFunc(slices.Clone(k.nodes), func(n *store.Node) bool { return !isReady(n) })
	if now.Sub(k.began) < firstReports && slices.ContainsFunc(ready, func(n *store.Node) bool { return k.reports[n.Id] == nil }) {
		return nil
	}
	for _, n := range k.catalog.toCopy {
		platforms := k.platforms(ready, n.digest)
		if len(platforms) == 0 { // no node that reports has it
			from := sources(n.digest)
			if !slices.ContainsFunc(ready, func(s *store.Node) bool { return slices.Contains(from, s.Id) }) {
				continue
			}
		}
		if slices.ContainsFunc(k.takers(ready, n, platforms), func(t *store.Node) bool { return t.Id == node }) {
			return &api.ImageCopy{Repository: n.repository, Digest: n.digest, Platforms: platforms}
		}
	}
	return nil
}

// platforms lists those that any of the nodes has of an image. A copy counts only with all of them.
func (k *keeper) platforms(ready []*store.Node, digest string) (all []string) {
	for _, node := range ready {
		for _, p := range k.held(node.Id, digest).GetPlatforms() {
			if !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return all
}

// takers chooses the nodes that are to get an image. Those that could run it come first, then managers, since they may have any image.
func (k *keeper) takers(ready []*store.Node, n need, platforms []string) (takers []*store.Node) {
	var size int64
	for _, node := range ready {
		size = max(size, k.held(node.Id, n.digest).GetSize())
	}

	missing := wantedCopies
	for _, node := range ready {
		r, h := k.reports[node.Id], k.held(node.Id, n.digest)
		switch {
		case h != nil && len(h.Platforms) >= len(platforms):
			missing--
		case r.takes(n, size):
			takers = append(takers, node)
		}
		if missing == 0 {
			return nil
		}
	}
	weights, couldRun := map[string]string{}, map[string]bool{}
	for _, node := range takers {
		weights[node.Id] = copyWeight(node.Id, n.repository)
		couldRun[node.Id] = k.failover.couldRun(node.Id, n.digest)
	}
	slices.SortFunc(takers, func(a, b *store.Node) int {
		return cmp.Or(
			trueFirst(couldRun[a.Id], couldRun[b.Id]),
			trueFirst(a.Role == api.RoleManager, b.Role == api.RoleManager),
			cmp.Compare(weights[a.Id], weights[b.Id]),
		)
	})
	return takers[:min(missing, len(takers))]
}

// changes writes the records that are missing, and deletes those of images that are gone from all nodes.
func (k *keeper) changes(now time.Time) (out []*api.Change) {
	allReported := len(k.reports) == len(k.nodes)
	for digest, img := range k.catalog.own {
		since, unused := k.unused[digest]
		switch {
		case len(out) >= 2*maxWrites:
			return out
		case img.version == 0:
			out = append(out, records.Expect(digest, 0), records.Put(digest, img.record))
		case !unused:
		case len(k.catalog.own) > maxRecords, allReported && now.Sub(since) >= unusedFor && !k.anywhere(digest):
			out = append(out, records.Expect(digest, img.version), records.Delete(digest))
		}
	}
	return out
}

func (k *keeper) anywhere(digest string) bool {
	return slices.ContainsFunc(k.nodes, func(n *store.Node) bool { return k.held(n.Id, digest) != nil })
}

// adopt takes for the cluster's own what a service needs of a manager's images, if that has no record and came from no registry: it was made
// before the cluster, or while no leader answered.
func (k *keeper) adopt(r *api.SyncImagesRequest) {
	if !slices.ContainsFunc(k.nodes, func(n *store.Node) bool { return n.Id == r.NodeId && n.Role == api.RoleManager }) {
		return
	}
	for _, h := range r.Images {
		n := k.catalog.needed[h.Digest]
		if n.repository != "" && !h.Pulled && k.catalog.own[h.Digest] == nil {
			k.catalog.own[h.Digest] = &ownImage{record: record{Names: []string{cmp.Or(n.tag, n.repository+":latest")}, Node: r.NodeId}}
		}
	}
}
