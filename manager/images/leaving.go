package images

import (
	"slices"

	"github.com/opencontainers/go-digest"

	"skein/manager/store"
)

// OnlyOn lists the needed images of the cluster that would leave with a node, as REPOSITORY@DIGEST. The keeper orders their copies anyway.
func (s *Server) OnlyOn(nodeID string) (names []string, _ error) {
	s.mu.Lock()
	k := s.keeper
	s.mu.Unlock()

	k.mu.Lock()
	defer k.mu.Unlock()
	now := s.cfg.Now()
	if err := s.cfg.Store.View(func(tx store.ReadTx) { k.read(tx, now) }); err != nil {
		return nil, err
	}

	// A new leader must not take silence for a node without images.
	awaitsReport := k.reports[nodeID] == nil && now.Sub(k.began) < firstReports

	for _, n := range k.catalog.toCopy {
		own := k.held(nodeID, n.digest)
		mayHaveIt := own != nil || awaitsReport || slices.Contains(s.holders(digest.Digest(n.digest)), nodeID)
		isElsewhere := slices.ContainsFunc(k.nodes, func(other *store.Node) bool {
			copied := k.held(other.Id, n.digest)
			isWhole := copied != nil && len(copied.Platforms) >= len(own.GetPlatforms())
			return other.Id != nodeID && isReady(other) && isWhole
		})
		if mayHaveIt && !isElsewhere && (!n.isOfHistory() || k.hasRoomElsewhere(nodeID, own.GetSize())) {
			names = append(names, n.repository+"@"+n.digest)
		}
	}
	return names, nil
}

// hasRoomElsewhere reports whether another node will copy an old version. A removal that waited for a full disk to take one would never end.
func (k *keeper) hasRoomElsewhere(nodeID string, size int64) bool {
	for _, other := range k.nodes {
		if other.Id == nodeID || !isReady(other) {
			continue
		}

		r := k.reports[other.Id]
		if r == nil || r.hasRoomFor(size) {
			return true
		}
	}
	return false
}
