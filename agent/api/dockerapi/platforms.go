package dockerapi

import (
	"encoding/json"
	"net/http"

	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
)

// platformsQuery reads all values of a query key.
func platformsQuery(r *http.Request, key string) (out []ocispec.Platform, _ error) {
	for _, s := range r.URL.Query()[key] {
		p, err := parsePlatform(s)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

// variantsQuery reads the image that the path names and the platforms that the query asks for.
func variantsQuery(r *http.Request, key string) (ref string, only []ocispec.Platform, err error) {
	if ref, err = pathRef(r, "id"); err == nil {
		only, err = platformsQuery(r, key)
	}
	return ref, only, err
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
