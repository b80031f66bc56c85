package images

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/image"
	"github.com/opencontainers/go-digest"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
	store "skein/runtime/image"
)

// ImageList implements dockerapi.Images: newest first. With a filter by reference, an image shows only the names that match.
func (b *Backend) ImageList(ctx context.Context, _ bool, f dockerapi.Filters) ([]image.Summary, error) {
	keep, err := b.filter(ctx, f)
	if err != nil {
		return nil, err
	}
	list, err := b.Store.List(ctx)
	if err != nil {
		return nil, err
	}
	uses, err := b.uses(ctx)
	if err != nil {
		return nil, err
	}
	sizes, sharers := make([]map[digest.Digest]int64, len(list)), map[digest.Digest]int{}
	for i, img := range list {
		sizes[i] = layers(img)
		for id := range sizes[i] {
			sharers[id]++
		}
	}
	out := []image.Summary{}
	for i, img := range list {
		if !keep(&img) {
			continue
		}
		var size, shared int64
		for id, n := range sizes[i] {
			size += n
			if sharers[id] > 1 {
				shared += n
			}
		}
		target := img.Target
		out = append(out, image.Summary{
			ID: img.ID.String(), RepoTags: orEmpty(img.Tags), RepoDigests: orEmpty(img.Digests), Created: img.Created.Unix(), Size: size,
			ParentID: b.ImageParent(ctx, img.ID.String()), SharedSize: shared, Labels: img.Labels, Containers: int64(uses.count(img)), Descriptor: &target,
			Manifests: manifests(img, uses),
		})
	}
	return out, nil
}

func orEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// filter reports which images a list shows. It takes names that do not match off an image.
func (b *Backend) filter(ctx context.Context, f dockerapi.Filters) (func(*store.Image) bool, error) {
	after, before, err := b.period(ctx, f)
	if err != nil {
		return nil, err
	}
	for _, p := range f["reference"] {
		if _, err := path.Match(p, ""); err != nil {
			return nil, errkind.Invalid("invalid filter 'reference=%s': %v", p, err)
		}
	}
	dangling, byDangling, err := boolFilter(f, "dangling")
	if err != nil {
		return nil, err
	}
	return func(img *store.Image) bool {
		if !f.MatchLabels(img.Labels) || byDangling && dangling != (len(img.Tags) == 0) ||
			!after.IsZero() && !img.Created.After(after) || !before.IsZero() && !img.Created.Before(before) {
			return false
		}
		if len(f["reference"]) == 0 {
			return true
		}
		other := func(name string) bool {
			return !slices.ContainsFunc(f["reference"], func(p string) bool { return referenceMatches(p, name) })
		}
		img.Tags, img.Digests = slices.DeleteFunc(slices.Clone(img.Tags), other), slices.DeleteFunc(slices.Clone(img.Digests), other)
		return len(img.Tags)+len(img.Digests) > 0
	}, nil
}

// period is when an image must have been made: since and before name images, until is a time.
func (b *Backend) period(ctx context.Context, f dockerapi.Filters) (after, before time.Time, err error) {
	sooner := func(t time.Time) {
		if before.IsZero() || t.Before(before) {
			before = t
		}
	}
	for _, ref := range f["since"] {
		img, err := b.get(ctx, ref)
		if err != nil {
			return after, before, err
		}
		if img.Created.After(after) {
			after = img.Created
		}
	}
	for _, ref := range f["before"] {
		img, err := b.get(ctx, ref)
		if err != nil {
			return after, before, err
		}
		sooner(img.Created)
	}
	for _, s := range f["until"] {
		t, err := dockerapi.ParseUntil(s)
		if err != nil {
			return after, before, err
		}
		sooner(t)
	}
	return after, before, nil
}

func boolFilter(f dockerapi.Filters, key string) (on, given bool, err error) {
	for _, v := range f[key] {
		if len(f[key]) > 1 || !slices.Contains([]string{"true", "false", "1", "0"}, v) {
			return false, false, errkind.Invalid("invalid filter '%s=%s'", key, v)
		}
		on, given = v == "true" || v == "1", true
	}
	return on, given, nil
}

// referenceMatches reports whether a name ("127.0.0.1:5000/web:v1", "web@sha256:…") matches docker's reference filter: a glob of the whole name
// or of the repository, with or without docker.io/library.
func referenceMatches(pattern, name string) bool {
	n, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return false
	}
	for _, candidate := range []string{reference.FamiliarString(n), reference.FamiliarName(n), n.String(), n.Name()} {
		if ok, err := path.Match(pattern, candidate); err == nil && ok {
			return true
		}
	}
	return false
}

func (b *Backend) get(ctx context.Context, ref string) (store.Image, error) {
	img, err := b.Store.Get(ctx, ref)
	if errdefs.IsNotFound(err) {
		return img, errkind.NotFound("No such image: %s", ref)
	}
	return img, err
}

// user is a container that stands on an image.
type user struct {
	id      string
	active  bool
	service string // empty unless the container is a task's
}

// usage has the containers of each image ID.
type usage map[string][]user

// count returns how many containers an image and its siblings have.
func (u usage) count(img store.Image) (n int) {
	for _, v := range withSiblings(img) {
		n += len(u[v.ID.String()])
	}
	return n
}

// uses lists the containers of each image.
func (b *Backend) uses(ctx context.Context) (usage, error) {
	list, err := b.Containers.ContainerList(ctx, dockerapi.ListOptions{All: true})
	if err != nil {
		return nil, err
	}
	out := usage{}
	for _, c := range list {
		active := slices.Contains([]string{"running", "paused"}, strings.ToLower(string(c.State)))
		out[c.ImageID] = append(out[c.ImageID], user{c.ID, active, c.Labels["com.docker.swarm.service.name"]})
	}
	return out, nil
}
