package image

import (
	"sync/atomic"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// layerSum adds up the downloads of an image's layers.
type layerSum struct {
	size    int64
	fetched []atomic.Int64 // by layer
}

func newLayerSum(layers []ocispec.Descriptor) *layerSum {
	sum := &layerSum{fetched: make([]atomic.Int64, len(layers))}
	for _, layer := range layers {
		sum.size += layer.Size
	}
	return sum
}

// addTo puts the sums into every report, since a caller that joins a pull has missed the earlier ones.
func (s *layerSum) addTo(report func(Progress)) func(Progress) {
	return func(p Progress) {
		p.Size = s.size
		for i := range s.fetched {
			p.Fetched += s.fetched[i].Load()
		}
		report(p)
	}
}
