package images

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/store"
)

// catalog is what the store says of images at one version.
type catalog struct {
	version uint64
	needed  map[string]need      // by digest; by tag where a spec has no digest
	own     map[string]*ownImage // by digest
	toCopy  []need               // the needed ones among them, current ones first
	// histories has, by digest, the kept revisions that name an image.
	histories map[string][]history
	// lastWritten has the time of the newest revision of each stack and service.
	lastWritten map[versioned]time.Time
}

// ownImage is an image that was made in the cluster.
type ownImage struct {
	record
	version uint64 // of its record; 0: that is still to be written
	named   bool   // a name means it
	chosen  bool   // one that a person gave it by other means than a build
	// behind is set when keptVersions newer images of its repository exist, and inUse when one of the repository's images is needed.
	behind, inUse bool
}

// readCatalog takes images that have no record for the cluster's own if they have, or are needed under, one of its names: they were made under
// a release that kept no records.
func readCatalog(tx store.ReadTx, needs *memo[[]need], decoded *memo[record]) *catalog {
	c := &catalog{version: tx.Version(), needed: map[string]need{}, own: map[string]*ownImage{}}
	c.histories = map[string][]history{}
	c.lastWritten = map[versioned]time.Time{}
	decoded.turn()
	tx.EachDocument(records.ID(""), func(d *api.Document) bool {
		digest, version := strings.TrimPrefix(d.Id, records.ID("")), d.Meta.GetVersion()
		c.own[digest] = &ownImage{version: version, record: decoded.get(digest, version, func() record { return records.Get(tx, digest).Value })}
		return true
	})
	for _, name := range tx.ImageNames() {
		img := c.own[name.Digest]
		if img == nil {
			img = adopted(name)
			img.Named, img.ByManager = time.Unix(0, name.Meta.GetUpdated()), name.ByManager
			img.Built = name.How == howBuild
			c.own[name.Digest] = img
		}
		img.named = true
		img.chosen = img.chosen || name.How != howBuild
	}
	for _, n := range readNeeds(tx, needs) {
		c.add(n, tx.ImageName(n.tag))
	}
	c.rank()
	return c
}

func adopted(name *store.ImageName) *ownImage {
	return &ownImage{record: record{Names: []string{name.Name}, Node: name.NodeId}}
}

// add notes a need. name is what its tag means in the cluster, or nil.
func (c *catalog) add(n need, name *store.ImageName) {
	if n.digest == "" {
		c.needed[n.tag] = cmp.Or(c.needed[n.tag], n)
		n.digest = name.GetDigest()
	}
	if n.isOfHistory() {
		c.histories[n.digest] = append(c.histories[n.digest], n.history)
		c.lastWritten[n.history.of] = later(c.lastWritten[n.history.of], n.history.written)
	}

	_, seen := c.needed[n.digest]
	if seen || n.digest == "" {
		return
	}
	c.needed[n.digest] = n
	if c.own[n.digest] == nil && name != nil {
		c.own[n.digest] = adopted(name)
	}
	if c.own[n.digest] != nil && n.repository != "" {
		c.toCopy = append(c.toCopy, n)
	}
}

// rank compares the images of each repository.
func (c *catalog) rank() {
	repositories, inUse := map[string][]*ownImage{}, map[string]bool{}
	for digest, img := range c.own {
		name := img.repository()
		repositories[name] = append(repositories[name], img)
		_, needed := c.needed[digest]
		inUse[name] = inUse[name] || needed
	}
	for name, list := range repositories {
		slices.SortFunc(list, func(a, b *ownImage) int { return b.Named.Compare(a.Named) })
		for _, img := range list {
			img.inUse = inUse[name]
			img.behind = len(list) > keptVersions && img.Named.Before(list[keptVersions-1].Named)
		}
	}
}

// need finds out who needs an image of a node, under any of its names.
func (c *catalog) need(h *api.HeldImage) (need, bool) {
	for _, name := range append([]string{h.Digest}, h.Aliases...) {
		n, ok := c.needed[name]
		if ok && name != "" {
			return n, true
		}
	}
	return need{}, false
}

// isOnlyInHistories reports whether nothing but kept revisions names an image of a node, under any of its names.
func (c *catalog) isOnlyInHistories(h *api.HeldImage) bool {
	if !c.needed[h.Digest].isOfHistory() {
		return false
	}

	// A spec may have a tag without a digest, or one platform of an image. Skein cannot tell which of such specs a rollback returns to.
	return !slices.ContainsFunc(h.Aliases, func(alias string) bool {
		_, isNeeded := c.needed[alias]
		return isNeeded && alias != h.Digest
	})
}

// lastUse is when an image was last made, named or deployed.
func (c *catalog) lastUse(digest string) time.Time {
	last := c.own[digest].Named
	for _, revision := range c.histories[digest] {
		last = later(last, revision.written)
	}
	return last
}

// awaitsDeploy reports whether an old version has been made again, and nothing was deployed since. Somebody has undone an edit then, and
// is about to deploy the result.
func (c *catalog) awaitsDeploy(digest string, now time.Time) bool {
	named := c.own[digest].Named
	for _, revision := range c.histories[digest] {
		if !c.lastWritten[revision.of].Before(named) {
			return false
		}
	}
	return now.Sub(named) < unusedFor
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// unused reports whether nothing needs an image and no name means it.
func (c *catalog) unused(digest string) bool {
	_, needed := c.needed[digest]
	return !needed && !c.own[digest].named
}

// Own is an image that was made in the cluster. No registry need have it.
type Own struct {
	Name   string // REPOSITORY@DIGEST
	Digest digest.Digest
	Node   string // where it was made
	// ForRollback is set if only a rollback would start tasks from it.
	ForRollback bool
}

// OwnInUse lists those that tasks may be started from at any time, or after a rollback.
func OwnInUse(tx store.ReadTx, stackVersions StackVersions) (list []Own) {
	c := readCatalog(tx, &memo[[]need]{}, &memo[record]{})
	forRollbacks := neededByRollbacks(tx, stackVersions)

	for _, n := range c.toCopy {
		d := digest.Digest(n.digest)
		if (n.current || forRollbacks[n.digest]) && d.Validate() == nil && d.Algorithm() == digest.SHA256 {
			list = append(list, Own{Name: n.repository + "@" + n.digest, Digest: d, Node: c.own[n.digest].Node, ForRollback: !n.current})
		}
	}
	return list
}

// neededByRollbacks returns the digests that the services which exist would roll back to, alone or with their stacks.
// It leaves out removed stacks, or a backup target would keep their images for ever.
func neededByRollbacks(tx store.ReadTx, stackVersions StackVersions) map[string]bool {
	digests := map[string]bool{}
	owners := map[versioned]bool{}
	for _, svc := range tx.Services() {
		owners[versioned{serviceID: svc.Id}] = true
		if stack := svc.Spec.Labels[api.StackLabel]; stack != "" {
			owners[versioned{stack: stack}] = true
		}

		// Docker's rollback returns to the previous spec, also if that has failed.
		for _, n := range needsOf(svc.Previous, "", false) {
			digests[n.digest] = true
		}
	}

	for owner := range owners {
		maps.Copy(digests, versionsInUse(tx, owner, stackVersions))
	}
	return digests
}
