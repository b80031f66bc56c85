package dockerapi

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/moby/moby/api/types/image"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// hasPlatforms refuses a request whose query key asks for variants of an image other than the one that ref stands for.
// One that would run in its place, such as linux/386 for linux/amd64, is another.
func (h *handlers) hasPlatforms(r *http.Request, key, ref string) error {
	for _, s := range r.URL.Query()[key] {
		want, err := parsePlatform(s)
		if err != nil {
			return err
		}
		img, err := h.Images.ImageInspect(r.Context(), ref)
		if err != nil {
			return err
		}
		have := ocispec.Platform{OS: img.Os, Architecture: img.Architecture, Variant: img.Variant}
		if !platforms.OnlyStrict(want).Match(platforms.Normalize(have)) {
			fix := "pull it with --platform first"
			if r.Method == http.MethodDelete {
				fix = "there is nothing to remove"
			}
			return api.Errorf(errdefs.ErrNotFound, "image %s is here for %s, not for %s: %s", ref, platforms.Format(have), platforms.Format(want), fix)
		}
	}
	return nil
}

// variantRef returns a reference to the local variant of ref that the query key asks for. If there is no other, that is ref.
func variantRef(r *http.Request, images Images, key, ref string) string {
	want, err := parsePlatform(r.URL.Query().Get(key))
	if err != nil {
		return ref
	}
	img, _ := images.ImageInspect(r.Context(), ref) // hasPlatforms reports both errors
	i := slices.IndexFunc(img.Manifests, func(m image.ManifestSummary) bool {
		return m.ImageData != nil && platforms.OnlyStrict(want).Match(m.ImageData.Platform)
	})
	if i <= 0 { // the first is the image itself
		return ref
	}
	return img.Manifests[i].ID
}

// parsePlatform reads docker's JSON of a platform, or OS/ARCH.
func parsePlatform(s string) (ocispec.Platform, error) {
	var p ocispec.Platform
	if err := json.Unmarshal([]byte(s), &p); err == nil && p.OS != "" && p.Architecture != "" {
		return platforms.Normalize(p), nil
	}
	p, err := platforms.Parse(s)
	if s == "" || err != nil {
		return p, errkind.Invalid("invalid platform %q: want OS/ARCH, such as linux/amd64", s)
	}
	return p, nil
}
