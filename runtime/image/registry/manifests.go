package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// maxNeeds bounds what one manifest refers to: each is looked up and recorded.
const maxNeeds = 4096

func (r *Registry) manifests(w http.ResponseWriter, q *http.Request, name, ref string) {
	if strings.Contains(ref, ":") && digest.Digest(ref).Validate() != nil {
		fail(w, http.StatusBadRequest, codeDigestInvalid, fmt.Sprintf("%.200q is no digest", ref))
		return
	}
	switch q.Method {
	case http.MethodGet, http.MethodHead:
		r.getManifest(w, q, name, ref)
	case http.MethodPut:
		b, err := io.ReadAll(http.MaxBytesReader(w, q.Body, maxManifest))
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			fail(w, http.StatusRequestEntityTooLarge, codeSizeInvalid, fmt.Sprintf("a manifest has at most %d bytes", maxManifest))
			return
		} else if err != nil {
			fail(w, http.StatusBadRequest, codeManifestInvalid, err.Error())
			return
		}
		m, err := r.putManifest(context.WithValue(q.Context(), answerKey{}, w.Header()), name, ref, q.Header.Get("Content-Type"), b)
		if err != nil {
			failWith(w, err, codeManifestBlobUnknown, codeManifestInvalid)
			return
		}
		if m.subject != "" {
			w.Header().Set("OCI-Subject", m.subject.String())
		}
		w.Header().Set("Docker-Content-Digest", m.digest.String())
		w.Header().Set("Location", "/v2/"+name+"/manifests/"+m.digest.String())
		w.WriteHeader(http.StatusCreated)
	case http.MethodDelete:
		if err := r.deleteManifest(q.Context(), name, ref); err != nil {
			failWith(w, err, codeManifestUnknown, codeManifestInvalid)
			return
		}
		w.WriteHeader(http.StatusAccepted)
	default:
		notAllowed(w, "GET, HEAD, PUT, DELETE")
	}
}

func (r *Registry) getManifest(w http.ResponseWriter, q *http.Request, name, ref string) {
	r.follow(q.Context(), name, ref)
	t, err := r.names.find(name, ref)
	var b Blob
	if err == nil {
		b, err = r.storage.Open(q.Context(), name, t.Digest)
	}
	if err != nil {
		failWith(w, err, codeManifestUnknown, codeManifestInvalid)
		return
	}
	w.Header().Set("Content-Type", t.MediaType)
	serve(w, q, t.Digest, b)
}

// manifest is what matters here of an image manifest, an index or an artifact.
type manifest struct {
	digest    digest.Digest
	mediaType string
	subject   digest.Digest
	needs     []ocispec.Descriptor // blobs, which must be here
	refers    []ocispec.Descriptor // other manifests, which may be: copies of an index need not have all platforms
}

func parseManifest(ref, contentType string, b []byte) (manifest, error) {
	bad := func(format string, a ...any) (manifest, error) {
		return manifest{}, fmt.Errorf("manifest: %s: %w", fmt.Sprintf(format, a...), errdefs.ErrInvalidArgument)
	}
	out := manifest{digest: digest.FromBytes(b)}
	if want := digest.Digest(ref); want.Validate() == nil {
		if out.digest = want.Algorithm().FromBytes(b); out.digest != want {
			return bad("its digest is %s, not %s", out.digest, want)
		}
	} else if !isTag(ref) {
		return bad("tag %.200q: want at most 128 letters, digits and _ . -", ref)
	}
	var m struct {
		SchemaVersion int                  `json:"schemaVersion"`
		MediaType     string               `json:"mediaType"`
		Config        *ocispec.Descriptor  `json:"config"`
		Layers        []ocispec.Descriptor `json:"layers"`
		Manifests     []ocispec.Descriptor `json:"manifests"`
		Subject       *ocispec.Descriptor  `json:"subject"`
	}
	if len(b) > maxManifest {
		return bad("it has %d bytes, %d are allowed", len(b), maxManifest)
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return bad("%v", err)
	}
	out.mediaType = m.MediaType
	if contentType != "" {
		t, _, err := mime.ParseMediaType(contentType)
		if err != nil {
			return bad("Content-Type %.200q: %v", contentType, err)
		}
		out.mediaType = t
	}
	switch {
	case out.mediaType == "":
		return bad("it has no media type: send it as Content-Type")
	case m.MediaType != "" && m.MediaType != out.mediaType:
		return bad("it is sent as %s, but says that it is %.200q", out.mediaType, m.MediaType)
	case m.Manifests != nil && (m.Config != nil || m.Layers != nil):
		return bad("it is an image and an index at once")
	case strings.Contains(out.mediaType, "index") != (m.Manifests != nil) && strings.HasPrefix(out.mediaType, "application/vnd.oci.image."):
		return bad("its content does not fit its media type %s", out.mediaType)
	case len(m.Layers)+len(m.Manifests) > maxNeeds:
		return bad("it refers to %d objects, %d are allowed", len(m.Layers)+len(m.Manifests), maxNeeds)
	}
	if m.Config != nil {
		out.needs = append(out.needs, *m.Config)
	}
	out.needs, out.refers = append(out.needs, m.Layers...), m.Manifests
	if m.Subject != nil {
		out.subject = m.Subject.Digest
		out.refers = append(out.refers, *m.Subject)
	}
	for _, d := range append(out.needs, out.refers...) {
		if err := d.Digest.Validate(); err != nil || d.Size < 0 {
			return bad("descriptor of digest %.200q and %d bytes: it is not well-formed", d.Digest, d.Size)
		}
	}
	return out, nil
}

// typeOf is the media type of a manifest that comes without one: what it says itself, or what its content is.
func typeOf(b []byte) string {
	var m struct {
		MediaType string          `json:"mediaType"`
		Manifests json.RawMessage `json:"manifests"`
	}
	_ = json.Unmarshal(b, &m) // whoever parses it says what is wrong
	switch {
	case m.MediaType != "":
		return m.MediaType
	case m.Manifests != nil:
		return ocispec.MediaTypeImageIndex
	}
	return ocispec.MediaTypeImageManifest
}

// putManifest stores a manifest that somebody pushes.
func (r *Registry) putManifest(ctx context.Context, name, ref, contentType string, b []byte) (manifest, error) {
	m, err := parseManifest(ref, contentType, b)
	if err != nil {
		return m, err
	}
	n, err := r.storeManifest(ctx, name, ref, m, b, time.Now())
	if err == nil && n.Tag != "" {
		r.changed(ctx, n)
	}
	return m, err
}

// storeManifest checks that what a manifest needs is here, before it gets a name.
func (r *Registry) storeManifest(ctx context.Context, name, ref string, m manifest, b []byte, pushed time.Time) (Name, error) {
	n := Name{Repository: name, Pushed: pushed, Target: Target{Digest: m.digest, MediaType: m.mediaType, Size: int64(len(b)), Subject: m.subject}}
	if digest.Digest(ref).Validate() != nil {
		n.Tag = ref
	}
	r.names.changing.Lock()
	defer r.names.changing.Unlock()
	return n, r.save(ctx, n, m, b)
}

// save is called with names.changing held.
func (r *Registry) save(ctx context.Context, n Name, m manifest, b []byte) error {
	if err := r.names.room(n); err != nil {
		return err
	}
	keep := make([]digest.Digest, 0, len(m.needs)+len(m.refers))
	for _, d := range m.needs {
		if err := r.check(ctx, n.Repository, d); err != nil {
			return err
		}
		keep = append(keep, d.Digest)
	}
	for _, d := range m.refers {
		if d.Digest != m.subject {
			keep = append(keep, d.Digest)
		}
	}
	if err := r.storage.Save(ctx, n, b, keep); err != nil {
		return err
	}
	r.names.put(n)
	return nil
}

// check looks whether a blob that a manifest needs is here and as long as the manifest says. Layers that are to be fetched from elsewhere
// need not be.
func (r *Registry) check(ctx context.Context, repo string, d ocispec.Descriptor) error {
	b, err := r.storage.Open(ctx, repo, d.Digest)
	if errdefs.IsNotFound(err) && len(d.URLs) > 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the manifest needs what repository %s does not have: %w", repo, err)
	}
	defer b.Close()
	if b.Size != d.Size {
		return fmt.Errorf("blob %s has %d bytes, the manifest says %d: %w", d.Digest, b.Size, d.Size, errdefs.ErrInvalidArgument)
	}
	return nil
}

func (r *Registry) deleteManifest(ctx context.Context, repo, ref string) error {
	r.names.changing.Lock()
	gone, err := r.names.of(repo, ref)
	if err == nil {
		gone = append(gone, r.orphans(ctx, repo, gone)...)
		err = r.storage.Remove(ctx, gone)
	}
	if err == nil {
		r.names.remove(gone)
	}
	r.names.changing.Unlock()
	if err != nil {
		return err
	}
	for _, n := range gone {
		if n.Tag != "" {
			n.Target = Target{}
			r.changed(ctx, n)
		}
	}
	return nil
}
