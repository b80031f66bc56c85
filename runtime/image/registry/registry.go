// Package registry is an OCI distribution (v2) server: an http.Handler over a Storage, in memory or over a node's image store.
//
// It stores a blob only under the digest of its bytes, a manifest only as it was pushed, and a name only when what the manifest needs is
// there. Sizes, counts and the time that a client may be silent are bounded; memory does not grow with a blob. It knows no users: whoever
// reaches the handler may read and write, so wrap it. Used by the daemon for the node's registry, by the demo and by tests.
package registry

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
)

const (
	maxManifest  = 4 << 20
	maxName      = 255
	defaultBlob  = 64 << 30
	defaultInRAM = 256 << 20
)

// Config of a Registry.
type Config struct {
	// Storage keeps everything; nil: memory.
	Storage Storage
	// MaxBlob bounds one blob in bytes; 0 means 64 GiB, and 256 MiB in memory.
	MaxBlob int64
	// Changed, when set, is called after a tag was pushed or deleted (then the name's target is empty). The answer to the client
	// waits for it, so that whoever pushed finds what Changed made.
	Changed func(context.Context, Name)
	// Newest, when set, says what a tag was given elsewhere, among the node's images or in its cluster, after it was pushed here (zero: it was not).
	// The registry takes that manifest over from the node's images. Not found: what was pushed here counts.
	Newest func(ctx context.Context, repository, tag string, pushed time.Time) (digest.Digest, error)
}

// Registry is an OCI distribution server. Use New.
type Registry struct {
	storage Storage
	max     int64
	changed func(context.Context, Name)
	newest  func(ctx context.Context, repository, tag string, pushed time.Time) (digest.Digest, error)
	names   names

	mu      sync.Mutex
	uploads map[string]*upload
}

// New opens the registry that cfg.Storage holds.
func New(cfg Config) (*Registry, error) {
	if cfg.MaxBlob == 0 {
		cfg.MaxBlob = defaultBlob
		if cfg.Storage == nil {
			cfg.MaxBlob = defaultInRAM
		}
	}
	if cfg.Storage == nil {
		cfg.Storage = newMemory()
	}
	if cfg.Changed == nil {
		cfg.Changed = func(context.Context, Name) {}
	}
	r := &Registry{storage: cfg.Storage, max: cfg.MaxBlob, changed: cfg.Changed, newest: cfg.Newest, uploads: map[string]*upload{}}
	all, err := r.storage.Names(context.Background())
	if err != nil {
		return nil, fmt.Errorf("open registry: %w", err)
	}
	for _, n := range all {
		r.names.put(n)
	}
	return r, nil
}

// Put stores an image under "name:tag" (or "name"), as a push would: the blobs, then the manifest that refers to them.
func (r *Registry) Put(ref, mediaType string, manifest []byte, blobs ...[]byte) (digest.Digest, error) {
	name, tag, ok := strings.Cut(ref, ":")
	if !ok {
		tag = "latest"
	}
	if !nameExp.MatchString(name) || !isTag(tag) {
		return "", fmt.Errorf("put %q: want NAME[:TAG] in lower case: %w", ref, errdefs.ErrInvalidArgument)
	}
	ctx := context.Background()
	for _, b := range blobs {
		if err := r.putBlob(ctx, name, b); err != nil {
			return "", fmt.Errorf("put %s: %w", ref, err)
		}
	}
	m, err := r.putManifest(ctx, name, tag, mediaType, manifest)
	if err != nil {
		return "", fmt.Errorf("put %s: %w", ref, err)
	}
	return m.digest, nil
}

func (r *Registry) putBlob(ctx context.Context, name string, b []byte) error {
	w, err := r.storage.Create(ctx)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(b); err != nil {
		return err
	}
	return w.Commit(ctx, name, digest.FromBytes(b))
}

var (
	nameExp = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`)
	tagExp  = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9._-]*$`)
)

const maxTag = 128

func isTag(s string) bool { return len(s) <= maxTag && tagExp.MatchString(s) }

// ServeHTTP implements http.Handler.
func (r *Registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	w, q = steadily(w, q)
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	path, ok := strings.CutPrefix(q.URL.Path, "/v2/")
	if !ok && q.URL.Path != "/v2" {
		fail(w, http.StatusNotFound, codeUnsupported, "only /v2/ is served")
		return
	}
	switch path {
	case "":
		writeJSON(w, "", struct{}{})
		return
	case "_catalog":
		r.catalog(w, q)
		return
	}
	name, kind, rest := split(path)
	if kind == "" {
		fail(w, http.StatusNotFound, codeUnsupported, "no such endpoint")
		return
	}
	if len(name) > maxName || !nameExp.MatchString(name) {
		fail(w, http.StatusBadRequest, codeNameInvalid, fmt.Sprintf("repository %.300q: want lower case letters, digits and single separators, at most %d characters", name, maxName))
		return
	}
	switch kind {
	case "manifests":
		r.manifests(w, q, name, rest)
	case "blobs":
		r.blob(w, q, name, rest)
	case "uploads":
		r.upload(w, q, name, rest)
	case "referrers":
		r.referrers(w, q, name, rest)
	case "tags":
		r.tags(w, q, name)
	}
}

// split takes "NAME/manifests/REF" and its siblings apart, from the end: names may contain the words too.
func split(path string) (name, kind, rest string) {
	s := strings.Split(path, "/")
	n := len(s)
	if n < 3 {
		return "", "", ""
	}
	last, before := s[n-1], s[n-2]
	switch {
	case before == "manifests" || before == "referrers":
		return strings.Join(s[:n-2], "/"), before, last
	case before == "tags" && last == "list":
		return strings.Join(s[:n-2], "/"), "tags", ""
	case before == "blobs" && last == "uploads":
		return strings.Join(s[:n-2], "/"), "uploads", ""
	case before == "blobs":
		return strings.Join(s[:n-2], "/"), "blobs", last
	case n > 3 && s[n-3] == "blobs" && before == "uploads":
		return strings.Join(s[:n-3], "/"), "uploads", last
	}
	return "", "", ""
}
