package dockerapi

import (
	"context"
	"net/http"
	"strings"

	"skein/agent/api/dockerapi/legacy"
	"skein/manager/api/imagecheck"
	"skein/runtime/errkind"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
)

func (h *handlers) imageRoutes() []route {
	return []route{
		{"GET /images/json", h.imageList},
		{"POST /images/create", h.imageCreate},
		{"POST /images/load", h.imageLoad},
		{"GET /images/get", h.imageSave},
		{"POST /images/prune", h.imagePrune},
		// Names of images have slashes, and net/http's patterns match a rest only at the end.
		{"GET /images/{rest...}", byVerb(verbs{"json": h.imageInspect, "history": h.imageHistory, "get": h.imageSave, "attestations": h.imageAttestations})},
		{"POST /images/{rest...}", byVerb(verbs{"tag": h.imageTag, "push": h.imagePush})},
		{"DELETE /images/{id...}", h.imageRemove},
		{"GET /distribution/{id}/json", h.distribution},
		{"GET /distribution/{rest...}", byVerb(verbs{"json": h.distribution})},
	}
}

// verbs are handlers by the last segment of a path.
type verbs map[string]handler

// byVerb splits {rest...} into {id} and a verb.
func byVerb(v verbs) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		id, verb, hasVerb := strings.CutLast(r.PathValue("rest"), "/")
		next, ok := v[verb]
		if id == "" || !hasVerb || !ok {
			return errkind.NotFound("page not found")
		}
		r.SetPathValue("id", id)
		return next(w, r)
	}
}

func (h *handlers) imageList(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	f, err := filtersQuery(q, "before", "dangling", "label", "reference", "since", "until")
	if err != nil {
		return err
	}
	if boolQuery(q, "identity") && !boolQuery(q, "manifests") {
		return errkind.Invalid("identity requires manifests=1")
	}
	list, err := h.Images.ImageList(r.Context(), boolQuery(q, "all"), f)
	if err != nil {
		return err
	}
	if list == nil {
		list = []image.Summary{}
	}
	for i := range list {
		if !boolQuery(q, "manifests") {
			list[i].Manifests = nil
		}
		if !boolQuery(q, "shared-size") {
			list[i].SharedSize = -1
		}
	}
	return writeJSON(w, http.StatusOK, legacy.Images(apiMinor(r), list))
}

// imageCreate pulls or, with fromSrc, imports.
func (h *handlers) imageCreate(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	if q.Get("fromSrc") != "" {
		return h.imageImport(w, r)
	}
	ref, err := pullRef(q.Get("fromImage"), q.Get("tag"))
	if err != nil {
		return err
	}
	platform, err := platformQuery(r, "platform")
	if err != nil {
		return err
	}
	p := &progress{w: w, hold: true}
	return p.finish(pull(r.Context(), h.Images, ref, registryAuth(r), platform, p.emit))
}

// pull fetches ref, or all tags of the repository if it has neither tag nor digest.
func pull(ctx context.Context, images Images, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	if named, err := reference.ParseNormalizedNamed(ref); err != nil || !reference.IsNameOnly(named) {
		return images.ImagePull(ctx, ref, auth, platform, emit)
	}
	tags, err := images.RemoteTags(ctx, ref, auth)
	if err != nil {
		return err
	}
	for _, tag := range tags {
		if err := images.ImagePull(ctx, ref+":"+tag, auth, platform, emit); err != nil {
			return err
		}
	}
	return nil
}

// pullRef puts the name and the tag or digest of a pull together.
func pullRef(name, tag string) (string, error) {
	if name == "" {
		return "", errkind.Invalid("invalid reference: fromImage is empty")
	}
	if len(name)+len(tag) > maxNameBytes {
		return "", errkind.Invalid("invalid reference: longer than %d bytes", maxNameBytes)
	}
	named, err := reference.ParseNormalizedNamed(strings.TrimSuffix(name, ":"))
	if err != nil {
		return "", errkind.Invalid("invalid reference format: %q: %v", name, err)
	}
	switch {
	case tag == "" && reference.IsNameOnly(named):
		return reference.FamiliarName(named), nil
	case tag == "":
		return name, nil
	case strings.Contains(tag, ":"):
		name = reference.TrimNamed(named).Name() + "@" + tag
	default:
		name = reference.TrimNamed(named).Name() + ":" + tag
	}
	named, err = reference.ParseNormalizedNamed(name)
	if err != nil {
		return "", errkind.Invalid("invalid reference format: %q: %v", name, err)
	}
	return reference.FamiliarString(named), nil
}

func (h *handlers) imageLoad(w http.ResponseWriter, r *http.Request) error {
	only, err := platformsQuery(r, "platform")
	if err != nil {
		return err
	}
	p := &progress{w: w}
	err = h.Images.ImageLoad(r.Context(), r.Body, p.emit, only...)
	p.begin() // Docker reports a bad archive in the stream, and SDKs look for it there
	return p.finish(err)
}

// imageSave streams a tar file. An error before its first byte has its own status, a later one cuts the connection.
func (h *handlers) imageSave(w http.ResponseWriter, r *http.Request) error {
	refs := r.URL.Query()["names"]
	if name := r.PathValue("id"); name != "" {
		refs = []string{name}
	}
	if len(refs) == 0 {
		return errkind.Invalid("no images named: give at least one in the query, names=…")
	}
	only, err := platformsQuery(r, "platform")
	if err != nil {
		return err
	}
	return h.Images.ImageSave(r.Context(), refs, tarWriter{w}, only...)
}

// tarWriter sets the content type with the first byte.
type tarWriter struct{ w http.ResponseWriter }

func (t tarWriter) Write(p []byte) (int, error) {
	if !began(t.w) {
		t.w.Header().Set("Content-Type", "application/x-tar")
	}
	return t.w.Write(p)
}

func (h *handlers) imagePrune(w http.ResponseWriter, r *http.Request) error {
	f, err := filtersQuery(r.URL.Query(), "dangling", "label", "label!", "until")
	if err != nil {
		return err
	}
	rep, err := h.Images.ImagePrune(r.Context(), f)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, rep)
}

func (h *handlers) imageInspect(w http.ResponseWriter, r *http.Request) error {
	ref, only, err := variantsQuery(r, "platform")
	if err != nil {
		return err
	}
	img, err := h.Images.ImageInspect(r.Context(), ref, only...)
	if err != nil {
		return err
	}
	if !boolQuery(r.URL.Query(), "manifests") {
		img.Manifests = nil
	}
	var parent string
	if h.ImageMaker != nil {
		parent = h.ImageMaker.ImageParent(r.Context(), img.ID)
	}
	return writeJSON(w, http.StatusOK, legacy.Image(apiMinor(r), img, parent))
}

func (h *handlers) imageHistory(w http.ResponseWriter, r *http.Request) error {
	ref, only, err := variantsQuery(r, "platform")
	if err != nil {
		return err
	}
	hist, err := h.Images.ImageHistory(r.Context(), ref, only...)
	if err != nil {
		return err
	}
	if hist == nil {
		hist = []image.HistoryResponseItem{}
	}
	return writeJSON(w, http.StatusOK, hist)
}

func (h *handlers) imageAttestations(w http.ResponseWriter, r *http.Request) error {
	ref, only, err := variantsQuery(r, "platform")
	if err != nil {
		return err
	}
	if len(only) > 1 {
		return errkind.Invalid("only one platform value is currently supported")
	}
	q := r.URL.Query()
	list, err := h.Images.ImageAttestations(r.Context(), ref, strings.Fields(strings.Join(q["type"], " ")), boolQuery(q, "statement"), only...)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, list)
}

func (h *handlers) imageTag(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	repo, tag := r.URL.Query().Get("repo"), r.URL.Query().Get("tag")
	if repo == "" {
		return errkind.Invalid("invalid reference: repo is empty")
	}
	if tag != "" {
		repo += ":" + tag
	}
	if _, err := reference.ParseNormalizedNamed(repo); err != nil {
		return errkind.Invalid("invalid reference format: %q: %v", repo, err)
	}
	if err := h.Images.ImageTag(r.Context(), ref, repo); err != nil {
		return err
	}
	w.WriteHeader(http.StatusCreated)
	return nil
}

func (h *handlers) imageRemove(w http.ResponseWriter, r *http.Request) error {
	ref, only, err := variantsQuery(r, "platforms")
	if err != nil {
		return err
	}
	gone, err := h.Images.ImageRemove(r.Context(), ref, boolQuery(r.URL.Query(), "force"), only...)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, gone)
}

func (h *handlers) distribution(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	if _, err := reference.ParseNormalizedNamed(ref); err != nil {
		return errkind.Invalid("invalid reference format: %q: %v", ref, err)
	}

	ctx := r.Context()
	if r.URL.Query().Has(imagecheck.CompareQuery) {
		ctx = imagecheck.WithComparison(ctx)
	}
	d, err := h.Images.Distribution(ctx, ref, registryAuth(r))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, d)
}
