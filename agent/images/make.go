package images

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
	"skein/runtime/image/commit"
)

// ImageCommit implements dockerapi.ImageMaker.
func (b *Backend) ImageCommit(ctx context.Context, ref string, o dockerapi.CommitOptions) (string, error) {
	c, err := b.Containers.ContainerInspect(ctx, ref, false)
	if err != nil {
		return "", err
	}
	cfg, err := committedConfig(c.Config, o)
	if err != nil {
		return "", err
	}
	parent, err := b.Store.Get(ctx, c.Image)
	if err != nil {
		return "", fmt.Errorf("commit container %s: its image: %w", c.Name, err)
	}
	if _, err := b.Store.Prepare(ctx, c.ID, parent); err != nil { // it may never have been started
		return "", fmt.Errorf("commit container %s: %w", c.Name, err)
	}
	if o.Pause && c.State.Running && !c.State.Paused {
		release, err := b.Containers.ContainerHold(ctx, c.ID)
		if err == nil {
			defer func() {
				if err := release(); err != nil && !errdefs.IsConflict(err) {
					b.Logger.Error("cannot unpause the container after its commit", "container", c.Name, "err", err)
				}
			}()
		} else if !errdefs.IsConflict(err) { // ended or paused meanwhile
			return "", fmt.Errorf("commit container %s: pause it: %w", c.Name, err)
		}
	}
	id, err := commit.Container(ctx, b.parts, c.ID, parent, func(name string) bool { return b.MountPoint(path.Join("/", name)) },
		commit.Options{Name: o.Name, Author: o.Author, Comment: o.Comment, CreatedBy: strings.Join(c.Config.Cmd, " "), Config: cfg})
	if err != nil {
		return "", fmt.Errorf("commit container %s: %w", c.Name, err)
	}
	if err := b.setParent(ctx, id, parent.ID); err != nil {
		return "", fmt.Errorf("commit container %s: record the parent image: %w", c.Name, err)
	}
	b.announce(ctx, o.Name, "commit")
	b.emit(events.ContainerEventType, events.ActionCommit, c.ID, map[string]string{
		"name": strings.TrimPrefix(c.Name, "/"), "image": c.Config.Image, "comment": o.Comment, "imageID": id.String(), "imageRef": o.Name})
	return id.String(), nil
}

// committedConfig is the new image's configuration: the request's or else the container's, changed, and what is left open as the container has
// it.
func committedConfig(of *container.Config, o dockerapi.CommitOptions) (dockerspec.DockerOCIImageConfig, error) {
	base := of
	if o.Config != nil {
		base = o.Config
	}
	out := imageConfig(base)
	if err := commit.Change(&out, o.Changes); err != nil {
		return out, err
	}
	if o.Config != nil {
		inherit(&out, imageConfig(of))
	}
	return out, nil
}

// announce tells the cluster of the new image's name, if it has one.
func (b *Backend) announce(ctx context.Context, name, how string) {
	if name == "" {
		return
	}
	if img, err := b.Store.Get(ctx, name); err == nil { // else it was removed meanwhile
		target := img.Target
		target.Platform = &img.Config.Platform
		b.Announce(ctx, name, target, how)
	}
}

func imageConfig(c *container.Config) dockerspec.DockerOCIImageConfig {
	out := dockerspec.DockerOCIImageConfig{
		ImageConfig: ocispec.ImageConfig{User: c.User, Env: c.Env, Entrypoint: c.Entrypoint, Cmd: c.Cmd, Volumes: c.Volumes, WorkingDir: c.WorkingDir,
			Labels: c.Labels, StopSignal: c.StopSignal},
		DockerOCIImageConfigExt: dockerspec.DockerOCIImageConfigExt{Healthcheck: c.Healthcheck, OnBuild: c.OnBuild, Shell: c.Shell},
	}
	for p := range c.ExposedPorts {
		if out.ExposedPorts == nil {
			out.ExposedPorts = map[string]struct{}{}
		}
		out.ExposedPorts[p.String()] = struct{}{}
	}
	return out
}

// inherit fills what c leaves open from the container's configuration, as docker does.
func inherit(c *dockerspec.DockerOCIImageConfig, from dockerspec.DockerOCIImageConfig) {
	if len(c.Entrypoint) == 0 {
		if len(c.Cmd) == 0 {
			c.Cmd = from.Cmd
		}
		c.Entrypoint = from.Entrypoint
	}
	c.User = cmp.Or(c.User, from.User)
	c.WorkingDir = cmp.Or(c.WorkingDir, from.WorkingDir)
	c.StopSignal = cmp.Or(c.StopSignal, from.StopSignal)
	c.Healthcheck = cmp.Or(c.Healthcheck, from.Healthcheck)
	has := map[string]bool{}
	for _, kv := range c.Env {
		k, _, _ := strings.Cut(kv, "=")
		has[k] = true
	}
	for _, kv := range from.Env {
		if k, _, _ := strings.Cut(kv, "="); !has[k] {
			c.Env = append(c.Env, kv)
		}
	}
	c.Labels, c.Volumes, c.ExposedPorts = union(from.Labels, c.Labels), union(from.Volumes, c.Volumes), union(from.ExposedPorts, c.ExposedPorts)
}

func union[V any](a, b map[string]V) map[string]V {
	out := make(map[string]V, len(a)+len(b))
	maps.Copy(out, a)
	maps.Copy(out, b)
	return out
}

// ImageImport implements dockerapi.ImageMaker.
func (b *Backend) ImageImport(ctx context.Context, o dockerapi.ImportOptions, emit func(jsonstream.Message)) error {
	p := platforms.DefaultSpec()
	if o.Platform != "" {
		var err error
		if p, err = platforms.Parse(o.Platform); err != nil {
			return errkind.Invalid("platform %v: want OS/ARCH, such as linux/amd64", err)
		}
	}
	var cfg dockerspec.DockerOCIImageConfig
	if err := commit.Change(&cfg, o.Changes); err != nil {
		return err
	}
	from := "-"
	if o.URL != "" {
		body, err := download(ctx, o.URL)
		if err != nil {
			return err
		}
		defer body.Close()
		emit(jsonstream.Message{Status: "Downloading from " + o.URL}) // not earlier: it settles the status code
		o.Body, from = body, o.URL
	}
	o.Comment = cmp.Or(o.Comment, "Imported from "+from)
	id, err := commit.Import(ctx, b.parts, o.Body, p, commit.Options{Name: o.Name, Comment: o.Comment, Config: cfg})
	if err != nil {
		return fmt.Errorf("import an image: %w", err)
	}
	b.announce(ctx, o.Name, "import")
	emit(jsonstream.Message{Status: id.String()})
	b.emitImage(id.String(), cmp.Or(o.Name, id.String()), events.ActionImport)
	return nil
}

func download(ctx context.Context, from string) (io.ReadCloser, error) {
	u, err := url.Parse(from)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errkind.Invalid("import from %q: want an address http://… or https://…, or - for what is sent", from)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, errkind.Unavailable("download: %v", err) // it names the address
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		var kind error = errdefs.ErrUnavailable
		if resp.StatusCode == http.StatusNotFound {
			kind = errdefs.ErrNotFound
		}
		return nil, errkind.New(kind, "download %s: the server answers %s", from, resp.Status)
	}
	return resp.Body, nil
}
