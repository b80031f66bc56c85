package stack

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/daemon"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	builder "skein/runtime/build/client"
)

// BuildMode says what becomes of services with the key build.
type BuildMode int

// Modes of building.
const (
	// BuildMissing builds only what has no key image and is not on the node: a name that is built hides the registry's image from the cluster.
	BuildMissing BuildMode = iota
	BuildNone
	BuildAll
	// BuildForPlan builds under the tag "plan", so that the names in the files keep their meaning.
	BuildForPlan
	// BuildPlanned takes from the cache what BuildForPlan has put there, even if the files ask for a fresh build.
	BuildPlanned
)

// build is how a service's image is made. Its first tag is the service's image.
type build struct {
	builder.Options
	service string
	bases   map[string]string // see findBases
	inline  string            // the Dockerfile
	env     map[string]string // that Secrets refer to
	secrets []string          // keys in the files
	named   bool              // the service has the key image

	secretFiles []string // the paths of those secrets that are files
	leftOut     []string // see leaveOutDatabases

	pullPolicy string // as the files have it
}

func (c *converter) addBuild() {
	from := c.Build
	if from == nil {
		return
	}
	b := build{service: c.Name, inline: from.DockerfileInline, env: map[string]string{}, named: c.project.Services[c.Name].Image != "", Options: builder.Options{
		Context: from.Context, Dockerfile: from.Dockerfile, Contexts: c.contexts(), Tags: append([]string{c.Image}, from.Tags...), Target: from.Target,
		Platforms: from.Platforms, Args: from.Args.ToMapping(), Labels: from.Labels, NoCache: from.NoCache, NoCacheStages: from.NoCacheFilter, Pull: from.Pull,
		Network: cmp.Or(from.Network, "default"), Hosts: slices.Sorted(slices.Values(from.ExtraHosts.AsList("="))), CacheFrom: from.CacheFrom, CacheTo: from.CacheTo,
		Attestations: map[string]string{},
	}}
	b.pullPolicy = c.PullPolicy
	if filepath.IsAbs(b.Context) && !filepath.IsAbs(b.Dockerfile) { // other contexts are URLs
		b.Dockerfile = filepath.Join(b.Context, b.Dockerfile)
	}
	if len(b.Platforms) == 0 && c.Platform != "" {
		b.Platforms = []string{c.Platform}
	}
	if from.ShmSize > 0 {
		b.Resources = map[string]string{"shm-size": strconv.FormatInt(int64(from.ShmSize), 10)}
	}
	for name, u := range sorted(from.Ulimits) {
		b.Ulimits = append(b.Ulimits, fmt.Sprintf("%s=%d:%d", name, cmp.Or(u.Single, u.Soft), cmp.Or(u.Single, u.Hard)))
	}
	for _, key := range from.SSH {
		b.SSH = append(b.SSH, strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for kind, options := range map[string]string{"provenance": from.Provenance, "sbom": from.SBOM} {
		if options != "" && options != "false" {
			b.Attestations[kind] = strings.TrimPrefix(options, "true")
		}
	}
	for _, r := range from.Secrets {
		b.secrets = append(b.secrets, r.Source)
		switch id, secret := "id="+cmp.Or(r.Target, r.Source), c.project.Secrets[r.Source]; {
		case secret.File != "":
			c.stack.secretFiles = append(c.stack.secretFiles, secret.File)
			b.secretFiles = append(b.secretFiles, secret.File)
			b.Secrets = append(b.Secrets, id+`,"src=`+strings.ReplaceAll(secret.File, `"`, `""`)+`"`)
		case secret.Environment != "":
			b.Secrets, b.env[secret.Environment] = append(b.Secrets, id+",env="+secret.Environment), secret.Content
		default:
			c.ignore(r.Source+": a build takes secrets from a file or the environment only", "build", "secrets")
		}
	}
	c.stack.builds[c.Name] = b
}

// onlyForBuilds reports whether a secret has no business in the cluster.
func (s *Stack) onlyForBuilds(key, name string) bool {
	for _, b := range s.builds {
		if slices.Contains(b.secrets, key) {
			return !s.uses(name)
		}
	}
	return false
}

// chooseBuilds drops the builds that the mode does not ask for.
func (d *Deployment) chooseBuilds(ctx context.Context) {
	missing := func(b build) bool {
		if _, err := os.Stat(b.Dockerfile); err != nil && b.inline == "" { // it was built elsewhere
			return false
		}
		_, err := d.ImageInspect(ctx, b.Tags[0])
		return errdefs.IsNotFound(err) // denied: that user could not build either
	}
	maps.DeleteFunc(d.stack.builds, func(key string, b build) bool {
		if d.Build == BuildMissing && (b.named || d.ResolveImage == "never" || !missing(b)) {
			d.stack.ignore("the image "+b.Tags[0]+" is taken as it is; --build builds it", "services", key, "build")
			return true
		}
		return d.Build == BuildNone
	})
}

// withDockerfile returns the options for one reading of an inline Dockerfile.
func (b build) withDockerfile() builder.Options {
	options := b.Options
	if b.inline != "" {
		options.Dockerfile = "-"
		options.Stdin = strings.NewReader(b.inline)
	}
	return options
}

// build makes a service's image. Its bases are built already.
func (d *Deployment) build(ctx context.Context, source *Source, b build) error {
	key, tags := b.service, b.Tags
	for name, image := range b.bases {
		if built := d.built[image]; built != "" && d.Build == BuildForPlan {
			b.Contexts[name] = imageContext + built
		}
	}
	switch d.Build {
	case BuildForPlan:
		b.Tags, b.CacheTo = []string{strings.ToLower(d.Name+"-"+key) + ":plan"}, nil
		if d.Preview != nil { // so that the name goes with it
			b.Tags[0] = tags[0] + ":plan"
		}
	case BuildPlanned:
		b.NoCache, b.NoCacheStages, b.Pull = false, nil, false
	}
	b.Options = b.withDockerfile()
	for variable, value := range b.env { // it may come from an env file
		if err := os.Setenv(variable, value); err != nil {
			return err
		}
	}
	b.Credentials, b.Header = daemon.Logins(d.cli.ConfigFile()), map[string][]string{project.StackHeader: {d.Name}}
	b.SkipDir = b.skipsDir
	b.FindCredentials = d.stack.credentialFinder(ctx)

	hider := buildHider{d.confidentialInBuild(source, b), d}
	for _, tag := range slices.Concat(tags, b.Tags) {
		hider.AddImage(tagged(tag))
	}
	b.Hider = hider

	progress := "quiet"
	if !d.Quiet {
		progress = cmp.Or(os.Getenv("BUILDKIT_PROGRESS"), builder.Brief)
		fmt.Fprintln(d.cli.Err(), "Building", tagged(tags[0]))
	}
	if err := d.Builder(b.Options, progress); err != nil {
		return fmt.Errorf("%s%w", d.stack.place("services", key, "build"), hider.Error(err))
	}
	for _, tag := range tags {
		d.built[tagged(tag)] = b.Tags[0]
		delete(d.lookedUp, tagged(tag)) // chooseImages has seen what the name meant before.
	}
	return nil
}

// isSpareFolder reports whether a directory is one that a node has put beside a project folder. A .dockerignore that lists the folder
// does not match it, so "COPY . ." would put a database into the image.
func isSpareFolder(name string) bool {
	_, _, isKept := volume.ParseKeptName(name)
	return isKept || strings.HasPrefix(name, ".skein-scratch-")
}
