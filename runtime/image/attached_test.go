package image_test

import (
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

func TestAttestationsHideNoSignature(t *testing.T) {
	const bundle, predicate, perPage = "application/vnd.dev.sigstore.bundle.v0.3+json", "dev.sigstore.bundle.predicateType", 50
	for _, c := range []struct {
		name, artifactType string
		attestations       int
		annotatedList      bool
		mostReads          int32
	}{
		{"bundles", bundle, 1000, true, 2},
		{"bundles in a list without annotations", bundle, 120, false, 122},
		{"other artifacts", "application/spdx+json", 1000, false, 300},
	} {
		documents := map[string][]byte{}
		add := func(mediaType string, b []byte) ocispec.Descriptor {
			documents[digest.FromBytes(b).String()] = b
			return ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(b), Size: int64(len(b))}
		}
		var list []ocispec.Descriptor
		refer := func(artifactType, about, text string) {
			notes := map[string]string{predicate: about}
			d := add(ocispec.MediaTypeImageManifest, marshal(t, ocispec.Manifest{Annotations: notes, Layers: []ocispec.Descriptor{add(artifactType, []byte(text))}}))
			if d.ArtifactType = artifactType; c.annotatedList {
				d.Annotations = notes
			}
			list = append(list, d)
		}
		for i := range c.attestations {
			refer(c.artifactType, "https://spdx.dev/Document", fmt.Sprint("packages ", i))
		}
		refer(bundle, "https://sigstore.dev/cosign/sign/v1", "signature")
		var reads atomic.Int32
		host := front(t, http.NotFoundHandler(), func(w http.ResponseWriter, r *http.Request) bool {
			b := documents[path.Base(r.URL.Path)]
			if strings.Contains(r.URL.Path, "/referrers/") {
				from, _ := strconv.Atoi(r.FormValue("last"))
				if from+perPage < len(list) {
					w.Header().Set("Link", fmt.Sprintf(`<%s?last=%d>; rel="next"`, r.URL.Path, from+perPage))
				}
				b = marshal(t, ocispec.Index{Manifests: list[from:min(from+perPage, len(list))]})
			} else if b == nil {
				return false
			} else {
				reads.Add(1)
			}
			_, _ = w.Write(b)
			return true
		})
		s, _ := newStore(t)
		got, err := image.Attached(testContext(t), s, host+"/app@"+digest.FromString("image").String(), nil, bundle)
		if err != nil || len(got) != 1 || string(got[0].Data) != "signature" || reads.Load() > c.mostReads {
			t.Errorf("%s: %d documents after %d reads, %v", c.name, len(got), reads.Load(), err)
		}
	}
}
