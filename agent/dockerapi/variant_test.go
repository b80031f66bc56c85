package dockerapi

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/moby/moby/api/types/image"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// twoVariants has an image that was pulled for amd64, and then for arm64.
type twoVariants struct{ Images }

func (twoVariants) ImageInspect(context.Context, string) (img image.InspectResponse, _ error) {
	for _, arch := range []string{"arm64", "amd64"} {
		data := &image.ImageProperties{Platform: ocispec.Platform{OS: "linux", Architecture: arch}}
		img.Manifests = append(img.Manifests, image.ManifestSummary{ID: "manifest-" + arch, ImageData: data})
	}
	return img, nil
}

func TestVariantRef(t *testing.T) {
	for platform, want := range map[string]string{"": "web", "linux/arm64": "web", "linux/amd64": "manifest-amd64", "linux/386": "web"} {
		if got := variantRef(httptest.NewRequest("GET", "/?platform="+platform, nil), twoVariants{}, "platform", "web"); got != want {
			t.Errorf("platform %q: %s, want %s", platform, got, want)
		}
	}
}
