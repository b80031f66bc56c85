package client

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/cmd/buildctl/build"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/sshforward/sshprovider"
	"github.com/moby/buildkit/util/entitlements"
)

// Options of a build, as the flags of docker build give them.
//
// No method of it may name a type of BuildKit: each package that names Options would compile BuildKit's generic types again.
type Options struct {
	Context    string // directory, URL, or "-": Stdin holds a Dockerfile or an archive
	Dockerfile string // path, or "-": Stdin holds it; "": Dockerfile in the context
	Stdin      io.Reader
	// Contexts are further ones by name: directories, URLs, or images as docker-image://NAME.
	Contexts map[string]string
	// SkipDir, if set, says by their paths, which begin with that of their context, which directories are left out of all local contexts.
	SkipDir func(path string) bool `json:"-"`
	// FindCredentials, if set, names the files of local contexts that must not be in the image. The build then fails with a CredentialsError.
	FindCredentials CredentialFinder `json:"-"`

	Tags          []string
	Target        string
	Platforms     []string
	Args          map[string]string
	Labels        map[string]string
	Annotations   map[string]string
	NoCache       bool
	NoCacheStages []string
	Pull          bool

	Network   string            // "default", "none", "host"
	Hosts     []string          // NAME:ADDRESS or NAME=ADDRESS
	Ulimits   []string          // NAME=SOFT:HARD
	Resources map[string]string // by the name of the frontend's option: "memory", "cpuquota", …

	Secrets, SSH       []string // as --secret and --ssh have them
	CacheFrom, CacheTo []string
	Outputs            []string          // TYPE options, a directory, or "-"; none: the daemon's images
	Load, Push         bool              // into the daemon's images beside other outputs; to the image's registry, too
	Attestations       map[string]string // by type, "provenance" and "sbom": its options
	Credentials        Lookup
	// Header goes with both connections to the daemon.
	Header map[string][]string
	// Hider, if set, hides values in the progress. The caller hides them in the error.
	Hider Hider `json:"-"`
}

// ErrNameless is what a push without a name gets.
var ErrNameless = errors.New("push the image: it has no name: give one with --tag HOST/NAME:TAG")

// moby is the exporter into the daemon's images.
const moby = "moby"

// solveOptions translates the options for BuildKit.
func solveOptions(o Options) (opt client.SolveOpt, err error) {
	if _, err := Names(strings.Join(o.Tags, ",")); err != nil { // BuildKit takes seconds to say that a build did not begin
		return opt, err
	}
	opt = client.SolveOpt{Frontend: "dockerfile.v0", FrontendAttrs: o.attrs()}
	if err := addContext(&opt, o); err != nil {
		return opt, err
	}
	if opt.Exports, err = exports(o); err != nil {
		return opt, err
	}
	if opt.CacheExports, err = build.ParseExportCache(cacheEntries(o.CacheTo)); err != nil {
		return opt, fmt.Errorf("--cache-to: %w", err)
	}
	if opt.CacheImports, err = build.ParseImportCache(cacheEntries(o.CacheFrom)); err != nil {
		return opt, fmt.Errorf("--cache-from: %w", err)
	}
	if o.Network == "host" {
		opt.AllowedEntitlements = append(opt.AllowedEntitlements, string(entitlements.EntitlementNetworkHost))
	}
	served, err := attachables(o)
	opt.Session = append(opt.Session, served...)
	return opt, err
}

// cacheEntries writes the short form, an image's name, in full.
func cacheEntries(list []string) []string {
	var out []string
	for _, e := range list {
		if !strings.Contains(e, "=") {
			e = "type=registry,ref=" + e
		}
		out = append(out, e)
	}
	return out
}

func attachables(o Options) (out []session.Attachable, err error) {
	if o.Credentials != nil {
		out = append(out, Credentials(o.Credentials))
	}
	if len(o.Secrets) > 0 {
		s, err := build.ParseSecret(o.Secrets)
		if err != nil {
			return nil, fmt.Errorf("--secret: %w", err)
		}
		out = append(out, s)
	}
	if len(o.SSH) > 0 {
		agents, err := build.ParseSSH(o.SSH)
		if err != nil {
			return nil, fmt.Errorf("--ssh: %w", err)
		}
		s, err := sshprovider.NewSSHAgentProvider(agents)
		if err != nil {
			return nil, fmt.Errorf("--ssh: %w", err)
		}
		out = append(out, s)
	}
	return out, nil
}

// exports are the outputs. Without any, and for those that name no file, the result becomes one of the daemon's images.
func exports(o Options) ([]client.ExportEntry, error) {
	list := slices.Clone(o.Outputs)
	image := func(s string) bool { return strings.Contains(s, "type=image") || strings.Contains(s, "type=registry") }
	if len(list) == 0 || (o.Load || o.Push) && !slices.ContainsFunc(list, image) {
		list = append(list, "type=image")
	}
	var out []client.ExportEntry
	for _, s := range list {
		fields, err := outputFields(s)
		if err != nil {
			return nil, fmt.Errorf("--output %s: %w", s, err)
		}
		if fields["type"] == "cacheonly" {
			continue
		}
		var e client.ExportEntry
		if t := fields["type"]; t == "image" || t == "registry" || t == "docker" && fields["dest"] == "" {
			e = client.ExportEntry{Type: moby, Attrs: fields}
			if t == "registry" || o.Push {
				e.Attrs["push"] = "true"
			}
			delete(e.Attrs, "type")
		} else {
			es, err := build.ParseOutput([]string{joinFields(fields)})
			if err != nil {
				return nil, fmt.Errorf("--output %s: %w", s, err)
			}
			e = es[0]
		}
		if _, named := e.Attrs["name"]; !named && len(o.Tags) > 0 && e.Type != client.ExporterLocal && e.Type != client.ExporterTar {
			e.Attrs["name"] = strings.Join(o.Tags, ",")
		}
		if e.Attrs["push"] == "true" && e.Attrs["name"] == "" {
			return nil, ErrNameless
		}
		for k, v := range o.Annotations {
			e.Attrs["annotation."+k] = v
		}
		out = append(out, e)
	}
	return out, nil
}

// outputFields reads KEY=VALUE,… and the short forms: a directory, and "-" for a tar on standard output.
func outputFields(s string) (map[string]string, error) {
	switch {
	case s == "-":
		return map[string]string{"type": "tar", "dest": "-"}, nil
	case !strings.Contains(s, "="):
		return map[string]string{"type": "local", "dest": s}, nil
	}
	r := csv.NewReader(strings.NewReader(s))
	list, err := r.Read()
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, f := range list {
		k, v, ok := strings.Cut(f, "=")
		if !ok {
			return nil, fmt.Errorf("%q: want KEY=VALUE", f)
		}
		out[strings.ToLower(strings.TrimSpace(k))] = v
	}
	if out["type"] == "" {
		return nil, fmt.Errorf("say which, as type=local,dest=DIRECTORY")
	}
	return out, nil
}

func joinFields(fields map[string]string) string {
	var b strings.Builder
	w := csv.NewWriter(&b)
	list := make([]string, 0, len(fields))
	for k, v := range fields {
		list = append(list, k+"="+v)
	}
	_ = w.Write(list) // into memory
	w.Flush()
	return strings.TrimSuffix(b.String(), "\n")
}

// attrs are the options of the Dockerfile frontend.
func (o Options) attrs() map[string]string {
	a := map[string]string{"image-resolve-mode": "local"}
	if o.Pull {
		a["image-resolve-mode"] = "pull"
	}
	if o.NoCache {
		a["no-cache"] = ""
	} else if len(o.NoCacheStages) > 0 {
		a["no-cache"] = strings.Join(o.NoCacheStages, ",")
	}
	if o.Network != "" && o.Network != "default" {
		a["force-network-mode"] = o.Network
	}
	var hosts []string
	for _, h := range o.Hosts {
		if name, addr, ok := strings.Cut(h, ":"); ok && !strings.Contains(name, "=") {
			h = name + "=" + addr
		}
		hosts = append(hosts, h)
	}
	for prefix, values := range map[string]map[string]string{"build-arg:": o.Args, "label:": o.Labels, "attest:": o.Attestations, "": o.Resources} {
		for k, v := range values {
			a[prefix+k] = v
		}
	}
	for k, v := range map[string]string{
		"target": o.Target, "platform": strings.Join(o.Platforms, ","), "add-hosts": strings.Join(hosts, ","), "ulimit": strings.Join(o.Ulimits, ","),
	} {
		if v != "" {
			a[k] = v
		}
	}
	return a
}
