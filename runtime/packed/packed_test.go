package packed

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

var someLayer = Layer{Digest: digest.FromString("files").String(), Size: 1024}

func TestAMountKnowsItsPath(t *testing.T) {
	for _, c := range []struct{ name, path string }{
		{"a folder", "./site"},
		{"a hidden file", "./conf/.env"},
		{"the project", "."},
		{"beside the project", "../shared/site"},
		{"above the project", "../.."},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := ImageOf("Shop_1", someLayer).Mount(c.path, "/www")
			if got := PathOf(m); got != c.path || !filepath.IsLocal(m.ImageOptions.Subpath) {
				t.Errorf("got %q from the subpath %q", got, m.ImageOptions.Subpath)
			}
		})
	}
}

func TestStacksShareNoImage(t *testing.T) {
	a, b := ImageOf("shop_1", someLayer), ImageOf("shop-1", someLayer)
	if a.Digest() == b.Digest() {
		t.Errorf("both stacks have %s", a.Name())
	}
}

func TestLayersThatNoClientMakes(t *testing.T) {
	for _, c := range []struct {
		name  string
		layer Layer
	}{
		{"no digest", Layer{Size: 1}},
		{"another algorithm", Layer{Digest: "sha512:" + strings.Repeat("0", 128), Size: 1}},
		{"empty", Layer{Digest: someLayer.Digest}},
		{"too large", Layer{Digest: someLayer.Digest, Size: maxLayerBytes + 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.layer.Check() == nil {
				t.Error("it is accepted")
			}
		})
	}
}
