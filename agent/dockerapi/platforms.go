package dockerapi

import (
	"encoding/json"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// hasPlatforms refuses a request whose query key asks for variants of an image that are not on this node, which keeps one of each image.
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
