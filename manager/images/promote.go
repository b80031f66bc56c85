package images

import (
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Promote gives further names to an image that was built on a manager, as if it had been built again under them. No node needs to take part.
func Promote(tx store.WriteTx, image project.BuiltImage, names []string, now time.Time) error {
	doc := records.Get(tx, image.Digest)

	// A name that counts as a manager's satisfies the image policy, so no other image may get one in this way.
	if !doc.Value.ByManager {
		return errkind.Precondition("the cluster has no record of a build with the digest %s", short(image.Digest))
	}

	for _, name := range names {
		full, err := fullName(name)
		if err != nil {
			return err
		}
		doc.Value.addName(full, now)

		old := tx.ImageName(full)
		if old.GetDigest() == image.Digest && old.GetByManager() {
			continue
		}
		tx.Add(&api.Change{Kind: &api.Change_PutImageName{PutImageName: &api.ImageNameRecord{
			Name: full, Digest: image.Digest, MediaType: image.MediaType, Size: image.Size, Platforms: image.Platforms,
			How: howBuild, NodeId: doc.Value.Node, ByManager: true,
		}}})
	}

	tx.Add(records.Put(image.Digest, doc.Value))
	return nil
}

// IsAvailable reports whether a node that is up has an image, or may have it and has not reported to this leader yet.
func (s *Server) IsAvailable(image string) bool {
	holders := s.holders(digest.Digest(image))

	s.mu.Lock()
	k := s.keeper
	s.mu.Unlock()

	var nodes []*store.Node
	s.cfg.Store.View(func(tx store.ReadTx) { nodes = tx.Nodes() })

	k.mu.Lock()
	defer k.mu.Unlock()
	isNewLeader := s.cfg.Now().Sub(k.began) < firstReports
	return slices.ContainsFunc(nodes, func(n *store.Node) bool {
		awaitsReport := isNewLeader && k.reports[n.Id] == nil
		hasIt := slices.Contains(holders, n.Id) || k.held(n.Id, image) != nil
		return awaitsReport || hasIt && isReady(n)
	})
}
