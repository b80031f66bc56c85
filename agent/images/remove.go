package images

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/mount"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
	store "skein/runtime/image"
)

// ImageTag implements dockerapi.Images.
func (b *Backend) ImageTag(ctx context.Context, ref, newRef string) error {
	n, err := reference.ParseNormalizedNamed(newRef)
	if err != nil {
		return errkind.Invalid("invalid reference format: %q: %v", newRef, err)
	}
	if reference.FamiliarName(n) == "sha256" {
		return errkind.Invalid("refusing to create an ambiguous tag using digest algorithm as name")
	}
	img, err := b.get(ctx, ref)
	if err != nil {
		return err
	}
	if err := b.Store.Tag(ctx, ref, newRef); err != nil {
		return err
	}
	b.emitImage(img.ID.String(), newRef, events.ActionTag)
	return nil
}

func (b *Backend) emitImage(id, name string, action events.Action) {
	b.emit(events.ImageEventType, action, id, map[string]string{"name": name})
	if action == events.ActionDelete && b.Removed != nil {
		b.Removed()
	}
}

// ImageRemove implements dockerapi.Images: it takes a name away, and the image with its last one.
func (b *Backend) ImageRemove(ctx context.Context, ref string, force bool, only ...ocispec.Platform) ([]image.DeleteResponse, error) {
	img, err := b.get(ctx, ref)
	if err != nil {
		return nil, err
	}
	chosen, err := img.Select(only...)
	if err != nil {
		return nil, fmt.Errorf("image %s %w: there is nothing to remove", ref, err)
	}
	if len(only) > 0 && !force {
		return nil, errkind.Invalid("Content will be removed from all images referencing this variant. Use --force to force delete.")
	}
	if len(chosen) < len(img.Local()) {
		return b.removeVariants(ctx, ref, chosen, force)
	}
	names, lost := b.namesOf(ctx, ref, img), withSiblings(img)
	if byID := strings.HasPrefix(img.ID.Encoded(), strings.TrimPrefix(ref, "sha256:")); !byID && len(img.Tags) > len(names) {
		lost = b.lostSiblings(ctx, img, names)
	}
	if err := b.checkUnused(ctx, ref, lost, force); err != nil {
		return nil, err
	}
	staysByTag := strings.Contains(names[0], "@") && len(img.Tags) > 0
	if !staysByTag && slices.ContainsFunc(lost, func(l store.Image) bool { return l.ID == img.ID }) {
		if err := b.checkLastCopy(ctx, ref, img, force); err != nil {
			return nil, err
		}
	}
	out := []image.DeleteResponse{}
	for _, name := range names {
		gone, err := b.remove(ctx, img, name, force)
		out = append(out, gone...)
		if errdefs.IsConflict(err) { // clients match Docker's words
			if id := b.mountedBy(ctx, img); id != "" {
				err = errkind.Conflict("container %.12s is using its referenced image %.12s", id, img.ID.Encoded())
			}
			err = fmt.Errorf("conflict: unable to delete %s (must be forced) - %w", img.ID.Encoded()[:12], err)
		}
		if err != nil {
			return out, err
		}
	}
	// Several variants have no common ID. Docker reports their index.
	if i := slices.IndexFunc(out, func(r image.DeleteResponse) bool { return r.Deleted != "" }); i >= 0 && len(img.Siblings) > 0 {
		out = append(out[:i], image.DeleteResponse{Deleted: img.Target.Digest.String()})
	}
	return out, nil
}

// mountedBy returns the ID of a container that mounts the image, or "" if it finds none.
func (b *Backend) mountedBy(ctx context.Context, img store.Image) string {
	list, _ := b.Containers.ContainerList(ctx, dockerapi.ListOptions{All: true}) // it only improves an error
	for _, c := range list {
		for _, m := range c.Mounts {
			if m.Type != mount.TypeImage {
				continue
			}
			if mounted, err := b.Store.Get(ctx, m.Name); err == nil && mounted.ID == img.ID {
				return c.ID
			}
		}
	}
	return ""
}

// namesOf is what ref means to a removal: itself, or the tags in a repository whose image is named by digest.
func (b *Backend) namesOf(ctx context.Context, ref string, img store.Image) []string {
	n, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return []string{ref}
	}
	d, ok := n.(reference.Canonical)
	if !ok {
		return []string{ref}
	}
	if _, err := b.parts.Images.Get(b.parts.Context(ctx), n.Name()+"@"+d.Digest().String()); err == nil {
		return []string{ref} // it was pulled so and has this name
	}
	tags := tagsIn(n, img)
	if len(tags) == 0 {
		return []string{ref}
	}
	return tags
}

// tagsIn returns an image's tags in the repository of n.
func tagsIn(n reference.Named, img store.Image) []string {
	return slices.DeleteFunc(slices.Clone(img.Tags), func(t string) bool {
		tag, err := reference.ParseNormalizedNamed(t)
		return err != nil || tag.Name() != n.Name()
	})
}

// checkUnused refuses to delete the image of a container.
func (b *Backend) checkUnused(ctx context.Context, ref string, lost []store.Image, force bool) error {
	if len(lost) == 0 {
		return nil
	}
	uses, err := b.uses(ctx)
	if err != nil {
		return err
	}
	for _, img := range lost {
		for _, u := range uses[img.ID.String()] {
			if u.active {
				return errkind.Conflict("conflict: unable to delete %s (cannot be forced) - image is being used by running container %s%s", ref, u.id[:12], u.ofService())
			}
			if !force {
				return errkind.Conflict("conflict: unable to remove repository reference %q (must force) - container %s is using its referenced image %s%s", ref, u.id[:12], img.ID.Encoded()[:12], u.ofService())
			}
		}
	}
	return nil
}

// ofService ends a refusal with the service of a task's container. Docker's words before it stay, because clients match them.
func (u user) ofService() string {
	if u.service == "" {
		return ""
	}
	return " (a task of service " + u.service + ")"
}

// remove removes one name from the store and says so in events.
func (b *Backend) remove(ctx context.Context, img store.Image, ref string, force bool) ([]image.DeleteResponse, error) {
	untagged, deleted, err := b.Store.Remove(ctx, ref, force)
	out := []image.DeleteResponse{}
	for _, u := range untagged {
		out = append(out, image.DeleteResponse{Untagged: u})
		b.emitImage(img.ID.String(), u, events.ActionUnTag)
	}
	for _, d := range deleted {
		out = append(out, image.DeleteResponse{Deleted: d})
		if d == img.ID.String() {
			b.emitImage(d, d, events.ActionDelete)
		}
	}
	return out, err
}

// ImagePrune implements dockerapi.Images: it removes images without any name, or with dangling=false all, that no container uses and the
// cluster does not need.
func (b *Backend) ImagePrune(ctx context.Context, f dockerapi.Filters) (image.PruneReport, error) {
	rep := image.PruneReport{}
	dangling, given, err := boolFilter(f, "dangling")
	if err != nil {
		return rep, err
	}
	if len(f["until"]) > 1 {
		return rep, errkind.Invalid("more than one until filter specified")
	}
	_, before, err := b.period(ctx, dockerapi.Filters{"until": f["until"]})
	if err != nil {
		return rep, err
	}
	list, err := b.Store.List(ctx)
	if err != nil {
		return rep, err
	}
	uses, err := b.uses(ctx)
	if err != nil {
		return rep, err
	}
	var chosen []store.Image
	for _, img := range list {
		named := len(img.Tags)+len(img.Digests) > 0
		if uses.count(img) > 0 || named && (dangling || !given) || !f.MatchLabels(img.Labels) || !before.IsZero() && img.Created.After(before) {
			continue
		}
		chosen = append(chosen, img)
	}
	for _, img := range b.spareNeeded(ctx, list, chosen) {
		gone, freed, err := b.delete(ctx, img)
		if errdefs.IsConflict(err) || errdefs.IsNotFound(err) {
			continue // used or removed meanwhile
		}
		rep.ImagesDeleted = append(rep.ImagesDeleted, gone...)
		rep.SpaceReclaimed += uint64(freed)
		if err != nil {
			return rep, err
		}
	}
	return rep, nil
}

// delete removes an unused image with all its names. freed is the bytes of layers that no other image has.
func (b *Backend) delete(ctx context.Context, img store.Image) (gone []image.DeleteResponse, freed int64, err error) {
	// Names in several repositories need force. Should a container be made of the image at this moment, it loses its names only.
	gone, err = b.remove(ctx, img, img.ID.String(), len(img.Digests) > 1)
	for id, size := range layers(img) {
		if slices.ContainsFunc(gone, func(r image.DeleteResponse) bool { return r.Deleted == id.String() }) {
			freed += size
		}
	}
	return gone, freed, err
}
