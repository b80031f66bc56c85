package dockerapi

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"skein/runtime/errkind"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
)

// ImageMaker makes images without a build, and finds some to pull.
type ImageMaker interface {
	// ImageCommit makes an image of a container and returns its ID.
	ImageCommit(ctx context.Context, ref string, o CommitOptions) (id string, err error)
	// ImageParent returns the ID of the image below one that was committed on this node, or "".
	ImageParent(ctx context.Context, id string) string
	ImageImport(ctx context.Context, o ImportOptions, emit func(jsonstream.Message)) error
	// ImageSearch asks the registry that term begins with, or Docker Hub. limit 0: the registry's own.
	ImageSearch(ctx context.Context, term string, limit int, f Filters, auth *registry.AuthConfig) ([]registry.SearchResult, error)
}

// CommitOptions of a commit. Name is empty for an image without one.
type CommitOptions struct {
	Name, Author, Comment string
	Changes               []string          // Dockerfile instructions
	Pause                 bool              // stop the processes meanwhile
	Config                *container.Config // takes the place of the container's own; nil: that
}

// ImportOptions of an import: the tar file is Body, or at URL when that is set.
type ImportOptions struct {
	Name, Comment, Platform string
	Changes                 []string
	URL                     string
	Body                    io.Reader
}

const maxSearchLimit = 100 // docker's

func (h *handlers) imageMakerRoutes() []route {
	if h.ImageMaker == nil {
		return nil
	}
	return []route{
		{"POST /commit", h.imageCommit},
		{"GET /images/search", h.imageSearch},
	}
}

func (h *handlers) imageCommit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	o := CommitOptions{Author: q.Get("author"), Comment: q.Get("comment"), Changes: q["changes"], Pause: !q.Has("pause") || boolQuery(q, "pause")}
	var err error
	if o.Name, err = newName(q.Get("repo"), q.Get("tag")); err != nil {
		return err
	}
	if err := readOptionalJSON(w, r, &o.Config); err != nil {
		return err
	}
	ref := q.Get("container")
	if ref == "" {
		return errkind.Invalid("no container named: give it in the query, container=…")
	}
	id, err := h.ImageMaker.ImageCommit(r.Context(), ref, o)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, container.CommitResponse{ID: id})
}

// newName puts together the name that a new image gets, if any.
func newName(repo, tag string) (string, error) {
	if repo == "" {
		return "", nil
	}
	if tag != "" {
		repo += ":" + tag
	}
	named, err := reference.ParseNormalizedNamed(repo)
	if err != nil {
		return "", errkind.Invalid("invalid reference format: %q: %v", repo, err)
	}
	if _, ok := named.(reference.Digested); ok {
		return "", errkind.Invalid("invalid reference format: %q: a digest cannot be given, it follows from the image", repo)
	}
	return reference.FamiliarString(reference.TagNameOnly(named)), nil
}

// imageImport is what POST /images/create does with a fromSrc.
func (h *handlers) imageImport(w http.ResponseWriter, r *http.Request) error {
	if h.ImageMaker == nil {
		return errkind.NotBuilt("importing an image from a tar file is not built yet: build or load an image instead")
	}
	q := r.URL.Query()
	o := ImportOptions{Comment: q.Get("message"), Platform: q.Get("platform"), Changes: q["changes"], Body: r.Body}
	if src := q.Get("fromSrc"); src != "-" {
		if !strings.Contains(src, "://") {
			src = "http://" + src
		}
		o.URL = src
	}
	var err error
	if o.Name, err = newName(q.Get("repo"), q.Get("tag")); err != nil {
		return err
	}
	p := &progress{w: w}
	return p.finish(h.ImageMaker.ImageImport(r.Context(), o, p.emit))
}

func (h *handlers) imageSearch(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	f, err := filtersQuery(q, "is-automated", "is-official", "stars")
	if err != nil {
		return err
	}
	limit := 0
	if s := q.Get("limit"); s != "" {
		if limit, err = strconv.Atoi(s); err != nil || limit < 0 || limit > maxSearchLimit {
			return errkind.Invalid("limit %s is outside the range of [1, %d]", s, maxSearchLimit)
		}
	}
	if q.Get("term") == "" {
		return errkind.Invalid("nothing to search for: give a word in the query, term=…")
	}
	found, err := h.ImageMaker.ImageSearch(r.Context(), q.Get("term"), limit, f, registryAuth(r))
	if err != nil {
		return err
	}
	if found == nil {
		found = []registry.SearchResult{}
	}
	return writeJSON(w, http.StatusOK, found)
}
