package images

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	store "skein/runtime/image"
)

// RollbackBytes returns the disk space that only the images for rollbacks take. It is 0 if the leader does not say which those are.
func (b *Backend) RollbackBytes(ctx context.Context) (total int64) {
	list, err := b.Store.List(ctx)
	if err != nil {
		return 0
	}
	asking, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	reply, err := b.ask(asking, list, nil)
	if err != nil {
		return 0
	}

	ofRollbacks, ofOthers := map[storedLayer]int64{}, map[storedLayer]int64{}
	for _, img := range list {
		if needOf(reply, img).GetForRollback() {
			maps.Copy(ofRollbacks, b.storedLayers(ctx, img))
		} else {
			maps.Copy(ofOthers, b.storedLayers(ctx, img))
		}
	}

	for layer, size := range ofRollbacks {
		if _, isShared := ofOthers[layer]; !isShared {
			total += size
		}
	}
	return total
}

// storedLayer is one of the two forms in which a layer is on the disk.
type storedLayer struct {
	id       digest.Digest
	isPacked bool
}

func (b *Backend) storedLayers(ctx context.Context, img store.Image) map[storedLayer]int64 {
	sizes := map[storedLayer]int64{}
	for id, size := range layers(img) {
		sizes[storedLayer{id: id}] = size
	}

	var manifest ocispec.Manifest
	text, err := content.ReadBlob(b.parts.Context(ctx), b.parts.Content, img.Manifest)
	if err != nil || json.Unmarshal(text, &manifest) != nil {
		return sizes // The image was removed meanwhile.
	}
	for _, layer := range manifest.Layers {
		sizes[storedLayer{id: layer.Digest, isPacked: true}] = layer.Size
	}
	return sizes
}
