package images

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/moby/moby/api/types/image"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
)

// maxStatementBytes bounds one answer, which is built in memory.
const maxStatementBytes = 64 << 20

// ImageAttestations implements dockerapi.Images.
func (b *Backend) ImageAttestations(ctx context.Context, ref string, types []string, bodies bool, platform ...ocispec.Platform) ([]image.AttestationStatement, error) {
	whole, img, err := b.variant(ctx, ref, platform)
	if err != nil {
		return nil, err
	}
	out := []image.AttestationStatement{}
	var size int64
	for _, v := range whole.Variants {
		if v.Attests() != img.Manifest.Digest {
			continue
		}
		if v.Blobs == nil {
			return nil, errkind.NotBuilt("the attestations of image %s are not on this node, because pulls leave them out: read them from the registry", ref)
		}
		for _, blob := range v.Blobs {
			if t := blob.Annotations["in-toto.io/predicate-type"]; t != "" && (len(types) == 0 || slices.Contains(types, t)) {
				out = append(out, image.AttestationStatement{Descriptor: blob, PredicateType: t})
				size += blob.Size
			}
		}
	}
	if !bodies {
		return out, nil
	}
	if size > maxStatementBytes {
		return nil, errkind.Invalid("the statements of image %s have %d bytes, at most %d are sent: ask for one type, or save the image", ref, size, maxStatementBytes)
	}
	for i, s := range out {
		body, err := content.ReadBlob(b.parts.Context(ctx), b.parts.Content, ocispec.Descriptor{Digest: s.Descriptor.Digest, Size: s.Descriptor.Size})
		if err != nil {
			return nil, fmt.Errorf("statement %s of image %s: %w", s.Descriptor.Digest, ref, err)
		}
		if !json.Valid(body) {
			return nil, errkind.Invalid("statement %s of image %s is not JSON: save the image to read it", s.Descriptor.Digest, ref)
		}
		out[i].Statement = (*json.RawMessage)(&body)
	}
	return out, nil
}
