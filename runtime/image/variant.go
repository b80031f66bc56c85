package image

import (
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Variant is a manifest that an index lists: the image for one platform, or an attestation of one.
type Variant struct {
	Manifest ocispec.Descriptor
	Local    *Image // nil: it is not on this node, or an attestation
	// Blobs are config and layers, if they are on this node.
	Blobs []ocispec.Descriptor

	indexes []ocispec.Descriptor // above Manifest, outermost first
	details *details             // set if the index holds it
}

// Attests returns the manifest that an attestation is about, and "" for an image.
func (v Variant) Attests() digest.Digest {
	if v.Manifest.Annotations["vnd.docker.reference.type"] != "attestation-manifest" {
		return ""
	}
	return digest.Digest(v.Manifest.Annotations["vnd.docker.reference.digest"])
}

// Platform is what the index says of the image, or else its config.
func (img Image) Platform() ocispec.Platform {
	if p := img.Manifest.Platform; p != nil {
		return *p
	}
	return img.Config.Platform
}

// isFor reports whether index or config name exactly this platform. One that would run in its place, as linux/386 on linux/amd64, is another.
func (img Image) isFor(p ocispec.Platform) bool {
	want := platforms.OnlyStrict(p)
	return want.Match(img.Platform()) || want.Match(img.Config.Platform)
}

// For returns the variant that a pull for the platform would choose; "" is this machine's, or the image itself if it was found by its ID.
// If that is not on this node, it returns the image itself and missing. So it does, without missing, if there is no such variant to pull.
func (img Image) For(platform string) (_ Image, missing bool) {
	want, name, err := parsePlatform(platform)
	if err != nil || platform == "" && img.byID {
		return img, false
	}
	var listed []ocispec.Descriptor
	for _, v := range img.Variants {
		listed = append(listed, v.Manifest)
	}
	best, err := pick(listed, want, name)
	if err != nil || best.Digest == img.Manifest.Digest {
		return img, false
	}
	if local := img.Variants[indexOf(listed, best.Digest)].Local; local != nil {
		return *local, false
	}
	return img, true
}

// Local returns the variants that are on this node, the image itself first.
func (img Image) Local() []Image {
	out := []Image{img}
	for _, v := range img.Variants {
		if v.Local != nil && v.Manifest.Digest != img.Manifest.Digest {
			out = append(out, *v.Local)
		}
	}
	return out
}

// Select returns those of Local that are for exactly these platforms, or all if none is given. A platform without a local variant is an error
// of kind errdefs.ErrNotFound, whose text continues "image NAME".
func (img Image) Select(only ...ocispec.Platform) ([]Image, error) {
	local := img.Local()
	for _, p := range only {
		if !slices.ContainsFunc(local, func(v Image) bool { return v.isFor(p) }) {
			var have []ocispec.Platform
			for _, v := range local {
				have = append(have, v.Platform())
			}
			return nil, kind(errdefs.ErrNotFound, "is here for %s, not for %s", formatPlatforms(have), platforms.Format(p))
		}
	}
	return slices.DeleteFunc(local, func(v Image) bool { return len(only) > 0 && !slices.ContainsFunc(only, v.isFor) }), nil
}

// formatPlatforms is for errors. The names come from images, so only printable ASCII passes.
func formatPlatforms(ps []ocispec.Platform) string {
	var names []string
	for _, p := range ps {
		names = append(names, platforms.Format(p))
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, orNone(names))
}

// withVariants returns the entry's image as one of its records has it. here are the node's manifests: a variant can be used through an index
// that does not hold it, such as the untagged ones of older stores.
func (e *entry) withVariants(d *details, here map[digest.Digest]*details) Image {
	named := func(of *details, manifest ocispec.Descriptor) Image {
		img := of.image()
		img.Target, img.Manifest, img.Tags, img.Digests = d.target, manifest, e.img.Tags, e.img.Digests
		img.Targets = e.img.Targets
		return img
	}
	img := named(d, d.manifest)
	img.Variants = slices.Clone(d.variants)
	for i, v := range img.Variants {
		if of := here[v.Manifest.Digest]; of != nil {
			local := named(of, v.Manifest)
			img.Variants[i].Local, img.Variants[i].Blobs = &local, of.blobs()
		}
	}
	for _, s := range e.siblings {
		img.Siblings = append(img.Siblings, s.img)
	}
	return img
}

func manifestsOf(es []*entry) map[digest.Digest]*details {
	out := make(map[digest.Digest]*details, len(es))
	for _, e := range es {
		for _, d := range e.targets {
			out[d.manifest.Digest] = d
			for _, v := range d.held() {
				out[v.manifest.Digest] = v
			}
		}
	}
	return out
}
