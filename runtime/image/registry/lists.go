package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sort"
	"strconv"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

func (r *Registry) tags(w http.ResponseWriter, q *http.Request, name string) {
	if q.Method != http.MethodGet {
		notAllowed(w, "GET")
		return
	}
	tags, ok := r.names.tags(name)
	if !ok {
		fail(w, http.StatusNotFound, codeNameUnknown, "repository "+name+" is not known")
		return
	}
	writeJSON(w, "", map[string]any{"name": name, "tags": page(w, q, tags)})
}

// catalog lists the repositories, as docker's registry does.
func (r *Registry) catalog(w http.ResponseWriter, q *http.Request) {
	if q.Method != http.MethodGet {
		notAllowed(w, "GET")
		return
	}
	writeJSON(w, "", map[string]any{"repositories": page(w, q, r.names.repositories())})
}

// page cuts a sorted list by the parameters n and last, and says where it goes on.
func page(w http.ResponseWriter, q *http.Request, list []string) []string {
	v := q.URL.Query()
	if last := v.Get("last"); last != "" {
		list = list[sort.Search(len(list), func(i int) bool { return list[i] > last }):]
	}
	if n, err := strconv.Atoi(v.Get("n")); err == nil && n >= 0 && n < len(list) {
		list = list[:n]
		if n > 0 {
			next(w, q, list[n-1])
		}
	}
	return append([]string{}, list...) // [] rather than null
}

func next(w http.ResponseWriter, q *http.Request, last string) {
	v := q.URL.Query()
	v.Set("last", last)
	u := url.URL{Path: q.URL.Path, RawQuery: v.Encode()}
	w.Header().Set("Link", "<"+u.String()+`>; rel="next"`)
}

// maxReferrers bounds the bytes of manifests that one page of referrers is made of.
const maxReferrers = 4 << 20

func (r *Registry) referrers(w http.ResponseWriter, q *http.Request, name, ref string) {
	if q.Method != http.MethodGet && q.Method != http.MethodHead {
		notAllowed(w, "GET")
		return
	}
	subject := digest.Digest(ref)
	if subject.Validate() != nil {
		fail(w, http.StatusBadRequest, codeDigestInvalid, fmt.Sprintf("%.200q is no digest", ref))
		return
	}
	v := q.URL.Query()
	want, last := v.Get("artifactType"), v.Get("last")
	out := ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{}}
	var read int64
	for _, t := range r.names.about(name, subject) {
		if last != "" && t.Digest <= digest.Digest(last) {
			continue
		}
		if read > 0 && read+t.Size > maxReferrers {
			next(w, q, last)
			break
		}
		read += t.Size
		last = t.Digest.String()
		d, err := r.describe(q.Context(), name, t)
		if err != nil {
			failWith(w, err, codeManifestUnknown, codeManifestInvalid)
			return
		}
		if want == "" || d.ArtifactType == want {
			out.Manifests = append(out.Manifests, d)
		}
	}
	if want != "" {
		w.Header().Set("OCI-Filters-Applied", "artifactType")
	}
	writeJSON(w, ocispec.MediaTypeImageIndex, out)
}

// describe is a manifest's descriptor in a list of referrers.
func (r *Registry) describe(ctx context.Context, name string, t Target) (ocispec.Descriptor, error) {
	b, err := r.storage.Open(ctx, name, t.Digest)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	defer b.Close()
	var m struct {
		ArtifactType string            `json:"artifactType"`
		Annotations  map[string]string `json:"annotations"`
		Config       struct {
			MediaType string `json:"mediaType"`
		} `json:"config"`
	}
	if err := json.NewDecoder(io.LimitReader(b, maxManifest)).Decode(&m); err != nil {
		return ocispec.Descriptor{}, fmt.Errorf("manifest %s: %w", t.Digest, err)
	}
	if m.ArtifactType == "" {
		m.ArtifactType = m.Config.MediaType
	}
	return ocispec.Descriptor{MediaType: t.MediaType, Digest: t.Digest, Size: t.Size, ArtifactType: m.ArtifactType, Annotations: m.Annotations}, nil
}
