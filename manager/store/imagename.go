package store

import (
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// Names of images say what a name means in the whole cluster. The name is the record's id.

// MaxImageNames bounds the cluster's names of images. A further one replaces the name that was set longest ago.
const MaxImageNames = 20_000

const (
	maxImageName      = 512 // bytes, with host and tag
	maxImagePlatforms = 64
	maxImageText      = 64 // bytes of a platform, or of how the image got its name
)

// ImageName is what a name of an image means in the cluster.
type ImageName = api.ImageNameRecord

// putImageName gives a name another meaning. A worker's word replaces only another worker's.
func (s *state) putImageName(n *api.ImageNameRecord) error {
	if s.level() < levelImages {
		return api.LevelTooLow("image %s cannot get a name in the cluster yet: the cluster is at feature level %d, this needs %d", n.Name, s.level(), levelImages)
	}
	if err := checkImageName(n); err != nil {
		return err
	}
	old := s.imageNames.get(n.Name)
	if old.GetByManager() && !n.ByManager {
		return errkind.Denied("image %s was named on a manager: a worker cannot name another image so", n.Name)
	}
	if old == nil && s.imageNames.tree.Len() >= MaxImageNames {
		s.dropOldestImageName()
	}
	n.Meta = nextMeta(old.GetMeta(), s.version, s.time)
	s.imageNames.put(n.Name, n)
	s.changedObject(KindImageName, n.Name)
	return nil
}

func checkImageName(n *api.ImageNameRecord) error {
	switch {
	case n.Name == "" || len(n.Name) > maxImageName:
		return errkind.Invalid("image name %.100q: 1 to %d bytes are allowed", n.Name, maxImageName)
	case digest.Digest(n.Digest).Validate() != nil:
		return errkind.Invalid("image %s: %.100q is no digest", n.Name, n.Digest)
	case len(n.Platforms) > maxImagePlatforms || len(n.How) > maxImageText || len(n.MediaType) > maxImageName || len(n.NodeId) > maxID:
		return errkind.Invalid("image %s: its description is too long", n.Name)
	}
	for _, p := range n.Platforms {
		if len(p) > maxImageText {
			return errkind.Invalid("image %s: platform %.100q is too long", n.Name, p)
		}
	}
	return nil
}

// dropOldestImageName makes room. Entries give versions, so the oldest is the same everywhere; of several of one entry it is the first.
func (s *state) dropOldestImageName() {
	var oldest *api.ImageNameRecord
	for _, n := range s.imageNames.all() {
		if oldest == nil || n.Meta.GetVersion() < oldest.Meta.GetVersion() {
			oldest = n
		}
	}
	s.dropImageName(oldest.Name)
}

func (s *state) dropImageName(name string) {
	s.imageNames.del(name)
	s.changedObject(KindImageName, name)
}

// deleteImageName forgets a name.
func (s *state) deleteImageName(name string) error {
	if s.imageNames.get(name) == nil {
		return errkind.NotFound("image %.300s has no name in the cluster", name)
	}
	s.dropImageName(name)
	return nil
}

// ImageName is what a name means, nil if the cluster has no such name.
func (v view) ImageName(name string) *ImageName { return v.s.imageNames.get(name) }

// ImageNames lists all of them, by name.
func (v view) ImageNames() []*ImageName { return v.s.imageNames.all() }
