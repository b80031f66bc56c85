package dockerapi

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"skein/runtime/errkind"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	"skein/manager/api/imageowner"
	"skein/manager/api/project"
)

// Builder makes images.
type Builder interface {
	// ServeHTTP serves BuildKit's gRPC services, by which buildx builds.
	http.Handler
	// ServeSession takes over a connection on which the client serves files, secrets and credentials to its builds.
	ServeSession(ctx context.Context, conn net.Conn, header http.Header) error
	// BuildImage returns the image's ID, or "" when the output is none of this node's images.
	BuildImage(ctx context.Context, req BuildRequest, p BuildProgress) (id string, err error)
	// BuildCancel ends a build that gave an id.
	BuildCancel(id string)
	BuildCache
}

// BuildCache is what builds leave to make the next ones faster.
type BuildCache interface {
	BuildCachePrune(ctx context.Context, o BuildCachePrune) (build.CachePruneReport, error)
	BuildCacheUsage(ctx context.Context) ([]build.CacheRecord, error)
}

// BuildCachePrune says what to delete of the build cache. Sizes are in bytes, 0: no such bound.
type BuildCachePrune struct {
	All                                       bool
	ReservedSpace, MaxUsedSpace, MinFreeSpace int64
	Filters                                   Filters
}

// BuildRequest is a build as POST /build describes it.
type BuildRequest struct {
	ID        string // for BuildCancel
	Context   io.ReadCloser
	Remote    string // URL of the context, "client-session" or "upload-request"
	Session   string
	Auths     map[string]registry.AuthConfig
	Resources container.Resources // CPU and memory of steps, CgroupParent, Ulimits

	Tags, ExtraHosts, CacheFrom           []string
	Dockerfile, Target, Platform, Network string
	Args                                  map[string]*string
	Labels                                map[string]string
	NoCache, Pull                         bool
	ShmSize                               int64 // bytes
	Output                                string
	OutputAttrs                           map[string]string
}

// BuildProgress receives what a build says: as text, or as BuildKit's messages when Trace is set.
type BuildProgress struct {
	Text  io.Writer
	Trace func(message []byte)
}

func (h *handlers) buildRoutes() []route {
	if h.Builder == nil {
		return nil
	}
	return []route{
		{"POST /build", h.build},
		{"POST /build/prune", h.buildPrune},
		{"POST /build/cancel", h.buildCancel},
		{"POST /session", h.buildSession},
		{"POST /grpc", h.buildGRPC},
	}
}

// build serves clients without buildx. Version 1 wants lines to print; version 2, an older docker with BuildKit, draws the progress itself.
func (h *handlers) build(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	req, err := buildRequest(q)
	if err != nil {
		return err
	}
	req.Auths = registryConfig(r)
	req.Context = struct {
		io.Reader
		io.Closer
	}{withPlainHeader(r.Body), r.Body}
	// The answer begins while the context still arrives.
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
		return err
	}
	out := &progress{w: w}
	quiet := boolQuery(q, "q")
	text := &streamText{emit: out.emit, hold: quiet}
	p := BuildProgress{Text: text}
	v2 := build.BuilderVersion(q.Get("version")) == build.BuilderBuildKit
	if v2 {
		p.Trace = func(m []byte) { out.emit(auxMessage("moby.buildkit.trace", m)) }
	}
	id, err := h.Builder.BuildImage(r.Context(), req, p)
	if err != nil {
		text.release() // quiet or not: it says why
		return out.finish(err)
	}
	switch {
	case id == "":
	case v2:
		out.emit(auxMessage("moby.image.id", build.Result{ID: id}))
	case quiet:
		out.emit(jsonstream.Message{Stream: id + "\n"})
	default:
		// SDKs find the ID by these words.
		out.emit(auxMessage("", build.Result{ID: id}))
		out.emit(jsonstream.Message{Stream: "Successfully built " + shortID(id) + "\n"})
		for _, t := range req.Tags {
			out.emit(jsonstream.Message{Stream: "Successfully tagged " + withTag(t) + "\n"})
		}
	}
	return out.finish(nil)
}

// withTag writes a name as docker repeats it: with its tag.
func withTag(name string) string {
	n, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return name
	}
	return reference.FamiliarString(reference.TagNameOnly(n))
}

func shortID(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), 12)]
}

func auxMessage(id string, v any) jsonstream.Message {
	b, _ := json.Marshal(v) // bytes and plain structs
	raw := json.RawMessage(b)
	return jsonstream.Message{ID: id, Aux: &raw}
}

// streamText turns text into messages, or keeps it until it is asked for.
type streamText struct {
	emit func(jsonstream.Message)
	hold bool
	kept []byte
}

// maxKept bounds the output that a quiet build keeps for the case that it fails; the end of it counts.
const maxKept = 1 << 20

func (s *streamText) Write(p []byte) (int, error) {
	if !s.hold {
		s.emit(jsonstream.Message{Stream: string(p)})
		return len(p), nil
	}
	s.kept = append(s.kept, p...)
	if over := len(s.kept) - maxKept; over > 0 {
		s.kept = append(s.kept[:0], s.kept[over:]...)
	}
	return len(p), nil
}

func (s *streamText) release() {
	if len(s.kept) > 0 {
		s.emit(jsonstream.Message{Stream: string(s.kept)})
		s.kept = nil
	}
}

// registryConfig reads the credentials that come with a build, by registry host.
func registryConfig(r *http.Request) map[string]registry.AuthConfig {
	var auths map[string]registry.AuthConfig
	b, err := base64.URLEncoding.DecodeString(r.Header.Get("X-Registry-Config"))
	if err != nil || json.Unmarshal(b, &auths) != nil {
		return nil // as docker: a public image needs none
	}
	return auths
}

// buildRequest reads the query of a build.
func buildRequest(q url.Values) (BuildRequest, error) {
	r := BuildRequest{
		ID: q.Get("buildid"), Remote: q.Get("remote"), Session: q.Get("session"), Tags: q["t"], ExtraHosts: q["extrahosts"],
		Dockerfile: q.Get("dockerfile"), Target: q.Get("target"), Platform: q.Get("platform"), Network: q.Get("networkmode"),
		NoCache: boolQuery(q, "nocache"), Pull: boolQuery(q, "pull"),
	}
	r.Resources.CgroupParent, r.Resources.CpusetCpus, r.Resources.CpusetMems = q.Get("cgroupparent"), q.Get("cpusetcpus"), q.Get("cpusetmems")
	switch v := q.Get("version"); build.BuilderVersion(v) {
	case "", build.BuilderV1, build.BuilderBuildKit:
	default:
		return r, errkind.Invalid("invalid version %q", v)
	}
	if boolQuery(q, "squash") {
		return r, errkind.NotBuilt("squashing an image's layers is not supported by Skein: copy the result from one stage into another instead")
	}
	if len(q["securityopt"]) > 0 {
		return r, errkind.Invalid("security options are not supported on linux")
	}
	for key, to := range map[string]*int64{
		"memory": &r.Resources.Memory, "memswap": &r.Resources.MemorySwap, "cpushares": &r.Resources.CPUShares, "cpuperiod": &r.Resources.CPUPeriod,
		"cpuquota": &r.Resources.CPUQuota, "shmsize": &r.ShmSize,
	} {
		if v := q.Get(key); v != "" {
			n, err := strconv.ParseInt(v, 10, 64)
			if err != nil {
				return r, errkind.Invalid("invalid %s %q: want a whole number", key, v)
			}
			*to = n
		}
	}
	var outputs []struct {
		Type  string
		Attrs map[string]string
	}
	for key, to := range map[string]any{
		"buildargs": &r.Args, "labels": &r.Labels, "cachefrom": &r.CacheFrom, "ulimits": &r.Resources.Ulimits, "outputs": &outputs,
	} {
		if v := q.Get(key); v != "" {
			if err := json.Unmarshal([]byte(v), to); err != nil {
				return r, errkind.Invalid("invalid %s: %v", key, err)
			}
		}
	}
	if len(outputs) > 1 {
		return r, errkind.Invalid("multiple outputs are not supported by this endpoint: use docker buildx build")
	}
	if len(outputs) == 1 {
		r.Output, r.OutputAttrs = outputs[0].Type, outputs[0].Attrs
	}
	return r, nil
}

func (h *handlers) buildCancel(_ http.ResponseWriter, r *http.Request) error {
	id := r.URL.Query().Get("id")
	if id == "" {
		return errkind.Invalid("build ID not provided")
	}
	h.Builder.BuildCancel(id)
	return nil
}

// pruneFilters are those of docker builder prune.
var pruneFilters = []string{"until", "unused-for", "id", "parent", "type", "description", "inuse", "shared", "private"}

func (h *handlers) buildPrune(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	f, err := filtersQuery(q, pruneFilters...)
	if err != nil {
		return err
	}
	o := BuildCachePrune{All: boolQuery(q, "all"), Filters: f}
	for _, b := range []struct {
		key string
		to  *int64
	}{{"keep-storage", &o.ReservedSpace}, {"reserved-space", &o.ReservedSpace}, {"max-used-space", &o.MaxUsedSpace}, {"min-free-space", &o.MinFreeSpace}} {
		v := q.Get(b.key)
		if v == "" {
			continue
		}
		if *b.to, err = strconv.ParseInt(v, 10, 64); err != nil || *b.to < 0 {
			return errkind.Invalid("%s is in bytes and expects an integer, got %v", b.key, v)
		}
	}
	rep, err := h.Builder.BuildCachePrune(r.Context(), o)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, rep)
}

func (h *handlers) buildSession(w http.ResponseWriter, r *http.Request) error {
	conn, err := upgrade(w, r)
	if err != nil {
		return err
	}
	defer conn.Close()
	return h.Builder.ServeSession(r.Context(), conn, r.Header)
}

func (h *handlers) buildGRPC(w http.ResponseWriter, r *http.Request) error {
	conn, err := upgrade(w, r)
	if err != nil {
		return err
	}
	serveHTTP2(imageowner.WithStack(r.Context(), r.Header.Get(project.StackHeader)), conn, h.Builder)
	return nil
}
