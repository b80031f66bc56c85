package images

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Promote gives further names to an image that the stack from has built on a manager, as if the stack to had built it again under them.
// No node needs to take part.
func Promote(tx store.WriteTx, image project.BuiltImage, from, to string, names []string, now time.Time) error {
	doc := records.Get(tx, image.Digest)

	// A name that counts as a manager's satisfies the image policy, so no other image may get one in this way.
	if !doc.Value.ByManager {
		return errkind.Precondition("the cluster has no record of a build with the digest %s", short(image.Digest))
	}

	// What a stack has built is its client's word. An image without owners stays open to all.
	if len(doc.Value.Stacks) > 0 {
		if !slices.Contains(doc.Value.Stacks, from) {
			return errkind.Denied(`stack %s has not built the image %s: run "skein deploy %[1]s" to build its own`, from, short(image.Digest))
		}
		doc.Value.Stacks = union(doc.Value.Stacks, to)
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
