package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/identity"
	"github.com/moby/buildkit/util/entitlements"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	buildclient "skein/runtime/build/client"
)

// Request is one build as a client without BuildKit asks for it.
type Request struct {
	// ID names the build for Cancel; it may be empty.
	ID string
	// Context is a tar archive, plain or compressed, with the Dockerfile in it; or a Dockerfile alone. It is read when Remote is empty.
	Context io.ReadCloser
	// Remote is where the context is instead: the URL of a git repository, an archive or a Dockerfile, or ClientSession.
	Remote string
	// Session is the client's, for files, secrets and credentials; "" if it has none.
	Session     string
	Credentials map[string]Credential // by registry host, for clients without a session

	Tags       []string
	Dockerfile string // path within the context
	Target     string
	Platform   string
	Args       map[string]*string // nil: mentioned without a value
	Labels     map[string]string
	CacheFrom  []string
	NoCache    bool
	Pull       bool // ask the registry for newer base images
	// Limits and surroundings of RUN steps.
	Network      string   // "", "default", "none", "host"
	Hosts        []string // NAME:ADDRESS
	Ulimits      []Ulimit
	Resources    Resources
	ShmBytes     int64
	CgroupParent string
	// Output is the exporter's type, empty for the node's images, "cacheonly" for none; OutputAttrs are its options.
	Output      string
	OutputAttrs map[string]string
}

// ClientSession as Request.Remote says that the session serves the context.
const ClientSession = "client-session"

// Credential is what a registry wants to see.
type Credential struct{ Username, Secret string }

// Progress receives what a build says, by one of both.
type Progress struct {
	Text  io.Writer           // for people
	Trace func(status []byte) // BuildKit's StatusResponse, for clients that draw it themselves
}

// Build makes an image and returns its ID, empty when the output is no image of this node.
func (b *Builder) Build(ctx context.Context, r Request, p Progress) (id string, err error) {
	if build, ok := strings.CutPrefix(r.ID, uploadPrefix); ok {
		return "", b.uploads.give(ctx, build, r.Context)
	}
	s, done, err := b.use(ctx)
	if err != nil {
		return "", err
	}
	defer done()
	ctx, end := b.cancellable(ctx, r.ID)
	defer end()
	if r.Remote == uploadRequest {
		if r.Context, err = b.uploads.take(ctx, r.ID); err != nil {
			return "", err
		}
		defer r.Context.Close()
		r.Remote = ""
	}
	if r.Remote == "" {
		url, forget := b.contexts.add(r.Context)
		defer forget()
		r.Remote = url
	}
	if r.Session == "" && len(r.Credentials) > 0 {
		session, stop, err := b.serveCredentials(ctx, r.Credentials)
		if err != nil {
			return "", err
		}
		defer stop()
		r.Session = session
	}
	req, err := r.solve()
	if err != nil {
		return "", err
	}
	// As with Docker's classic builder, these builds leave no history: recording it is a large part of a cached build's time.
	req.Internal = p.Trace == nil
	var resp *controlapi.SolveResponse
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		resp, err = s.control.Solve(gctx, req)
		return err
	})
	// Not gctx: the last words of a build that failed, or was cancelled, are worth most. It ends with the build.
	g.Go(func() error { return s.follow(context.WithoutCancel(ctx), req.Ref, p) })
	if err := g.Wait(); err != nil {
		if p.Trace == nil {
			return "", classicError(explain(err))
		}
		return "", explain(err)
	}
	return resp.ExporterResponse[exptypes.ExporterImageConfigDigestKey], nil
}

// cancellable returns a context that ends with ctx, with Close, and with Cancel(id).
func (b *Builder) cancellable(ctx context.Context, id string) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(b.ctx, cancel)
	if id != "" {
		b.mu.Lock()
		b.cancels[id] = cancel
		b.mu.Unlock()
	}
	return ctx, func() {
		stop()
		cancel()
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.cancels, id)
	}
}

// Cancel ends the build that was given id, with the processes of its steps. An unknown id is no error: the build may have ended.
func (b *Builder) Cancel(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cancel := b.cancels[id]; cancel != nil {
		cancel()
	}
}

// solve translates the request for BuildKit.
func (r Request) solve() (*controlapi.SolveRequest, error) {
	if _, err := buildclient.Names(strings.Join(r.Tags, ",")); err != nil {
		return nil, err
	}
	attrs, err := r.frontendAttrs()
	if err != nil {
		return nil, err
	}
	req := &controlapi.SolveRequest{
		Ref: identity.NewID(), Frontend: "dockerfile.v0", FrontendAttrs: attrs, Session: r.Session, Cache: &controlapi.CacheOptions{},
	}
	if v := r.Args["BUILDKIT_INLINE_CACHE"]; v != nil {
		if on, err := strconv.ParseBool(*v); err == nil && on {
			req.Cache.Exports = append(req.Cache.Exports, &controlapi.CacheOptionsEntry{Type: "inline"})
		}
	}
	if r.Network == "host" {
		req.Entitlements = append(req.Entitlements, string(entitlements.EntitlementNetworkHost))
	}
	if r.Output == "cacheonly" {
		return req, nil
	}
	out := &controlapi.Exporter{Type: r.Output, Attrs: maps.Clone(r.OutputAttrs)}
	if out.Type == "" {
		out.Type = exporterMoby
	}
	if out.Attrs == nil {
		out.Attrs = map[string]string{}
	}
	if len(r.Tags) > 0 {
		out.Attrs[string(exptypes.OptKeyName)] = strings.Join(r.Tags, ",")
	}
	req.Exporters = append(req.Exporters, out)
	return req, nil
}

func (r Request) frontendAttrs() (map[string]string, error) {
	a := map[string]string{"image-resolve-mode": "local"}
	if r.Remote != ClientSession {
		a["context"] = r.Remote
	}
	if r.Pull {
		a["image-resolve-mode"] = "pull"
	}
	if r.NoCache {
		a["no-cache"] = ""
	}
	for k, v := range r.Args {
		if v != nil {
			a["build-arg:"+k] = *v
		}
	}
	for k, v := range r.Labels {
		a["label:"+k] = v
	}
	switch r.Network {
	case "", "default":
	case "host", "none":
		a["force-network-mode"] = r.Network
	default:
		return nil, fmt.Errorf("network %q: steps of a build have default, none or host: %w", r.Network, errdefs.ErrInvalidArgument)
	}
	if r.Platform != "" {
		if _, err := platforms.Parse(r.Platform); err != nil {
			return nil, fmt.Errorf("platform %q: unknown operating system or architecture: want OS/ARCH, as linux/amd64: %w", r.Platform, errdefs.ErrInvalidArgument)
		}
	}
	var hosts []string
	for _, h := range r.Hosts {
		name, addr, ok := strings.Cut(h, ":")
		if !ok || name == "" || addr == "" {
			return nil, fmt.Errorf("further host %q: want NAME:ADDRESS: %w", h, errdefs.ErrInvalidArgument)
		}
		hosts = append(hosts, name+"="+addr)
	}
	var limits []string
	for _, u := range r.Ulimits {
		limits = append(limits, fmt.Sprintf("%s=%d:%d", u.Name, u.Soft, u.Hard))
	}
	for k, v := range map[string]string{
		"target": r.Target, "filename": r.Dockerfile, "platform": r.Platform, "cgroup-parent": r.CgroupParent, "cache-from": strings.Join(r.CacheFrom, ","),
		"add-hosts": strings.Join(hosts, ","), "ulimit": strings.Join(limits, ","), "cpusetcpus": r.Resources.CPUs, "cpusetmems": r.Resources.MemNodes,
		"shm-size": number(r.ShmBytes), "memory": number(r.Resources.MemoryBytes), "memswap": number(r.Resources.MemorySwapBytes),
		"cpushares": number(r.Resources.CPUShares), "cpuperiod": number(r.Resources.CPUPeriod), "cpuquota": number(r.Resources.CPUQuota),
	} {
		if v != "" {
			a[k] = v
		}
	}
	return a, nil
}

// number writes n, or nothing for 0.
func number[N int64 | uint64](n N) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

// follow passes on what the build says until it ends.
func (s *solver) follow(ctx context.Context, ref string, p Progress) error {
	status := make(chan *controlapi.StatusResponse)
	g := errgroup.Group{}
	g.Go(func() error {
		defer close(status)
		return s.control.Status(&controlapi.StatusRequest{Ref: ref}, &receiver[controlapi.StatusResponse]{ctx: ctx, to: status})
	})
	if p.Trace != nil {
		var bad error
		for st := range status {
			b, err := proto.Marshal(st)
			if err != nil {
				bad = err // read on: the sender waits
				continue
			}
			p.Trace(b)
		}
		if err := g.Wait(); err != nil {
			return err
		}
		return bad
	}
	out := classicOutput{w: p.Text, steps: map[string]stepState{}}
	for st := range status {
		out.print(st)
	}
	return errors.Join(g.Wait(), out.err)
}
