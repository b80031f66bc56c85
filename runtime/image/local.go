package image

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
)

// entry is an image with the names of its records. A variant that only indexes hold has none.
type entry struct {
	img      Image
	details  *details
	records  []string
	targets  []*details // of each record: one config can be in several manifests and indexes
	siblings []*entry   // the variants without records that those hold
	holders  []string   // the records that hold this variant
}

// entries gathers all records by image ID.
func (s *store) entries(ctx context.Context) ([]*entry, error) {
	all, err := s.images.List(ctx)
	if err != nil {
		return nil, err
	}
	byID := map[digest.Digest]*entry{}
	var out []*entry
	for _, r := range all {
		d, err := s.describe(ctx, r.Target)
		if err != nil {
			// One damaged image must not hide the others.
			s.log.Warn("image cannot be read", "image", r.Name, "err", err)
			continue
		}
		e := byID[d.configD.Digest]
		if e == nil {
			e = &entry{details: d, img: d.image()}
			byID[d.configD.Digest] = e
			out = append(out, e)
		}
		e.add(r)
		e.targets = append(e.targets, d)
		if len(d.held()) > max(1, len(e.details.held())) { // lists show the fullest
			e.details, e.img.Target, e.img.Manifest = d, d.target, d.manifest
		}
	}
	for _, e := range out {
		sort.Strings(e.img.Tags)
		sort.Strings(e.img.Digests)
		e.img.Digests = slices.Compact(e.img.Digests)
		out = append(out, e.addSiblings(byID)...)
	}
	sort.SliceStable(out, func(i, j int) bool { return out[i].img.Created.After(out[j].img.Created) })
	return out, nil
}

// addSiblings returns the entries that it had to add to byID.
func (e *entry) addSiblings(byID map[digest.Digest]*entry) (added []*entry) {
	for i, target := range e.targets {
		for _, d := range target.held() {
			v := byID[d.configD.Digest]
			if v == nil {
				v = &entry{details: d, img: d.image()}
				byID[v.img.ID], added = v, append(added, v)
			}
			v.holders = append(v.holders, e.records[i])
			if len(v.records) == 0 && !slices.Contains(e.siblings, v) {
				e.siblings = append(e.siblings, v)
			}
		}
	}
	return added
}

func (e *entry) add(r images.Image) {
	e.records = append(e.records, r.Name)
	if !slices.Contains(e.img.Targets, r.Target.Digest) {
		e.img.Targets = append(e.img.Targets, r.Target.Digest)
	}
	repo, tag, dgst := splitRecord(r.Name)
	if repo == "" {
		return
	}
	if dgst == "" {
		dgst = r.Target.Digest
	}
	if tag != "" {
		e.img.Tags = append(e.img.Tags, repo+":"+tag)
	}
	e.img.Digests = append(e.img.Digests, repo+"@"+dgst.String())
}

// List implements Store.
func (s *store) List(ctx context.Context) ([]Image, error) {
	es, err := s.entries(s.scope(ctx))
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	out, here := make([]Image, 0, len(es)), manifestsOf(es)
	for _, e := range es {
		if len(e.records) > 0 {
			out = append(out, e.withVariants(e.details, here))
		}
	}
	return out, nil
}

// Get implements Store.
func (s *store) Get(ctx context.Context, ref string) (Image, error) {
	img, _, err := getImage(s.scope(ctx), s, ref)
	if err != nil {
		return Image{}, wrap("image", ref, err)
	}
	return img, nil
}

// getImage is Get, with the record that ref names, if it is a name.
func getImage(ctx context.Context, s *store, ref string) (_ Image, record string, err error) {
	es, err := s.entries(ctx)
	if err != nil {
		return Image{}, "", err
	}
	e, record, err := lookup(es, ref)
	if err != nil {
		return Image{}, "", err
	}
	i := slices.Index(e.records, record)
	if _, pinned, ok := strings.Cut(ref, "@"); ok && i < 0 { // it was pulled by a tag
		i = e.indexOfTarget(pinned)
	}
	d := e.details
	if i >= 0 {
		d = e.targets[i]
	} else if byDigest := e.indexOfTarget(ref); byDigest >= 0 { // Two builds with attestations have one ID and two indexes.
		d = e.targets[byDigest]
	}
	img := e.withVariants(d, manifestsOf(es))
	img.byID = i < 0
	return img, record, nil
}

func (e *entry) indexOfTarget(digest string) int {
	return slices.IndexFunc(e.targets, func(d *details) bool { return d.target.Digest.String() == digest })
}

// find looks ref up as docker does: a full ID, then a name, then the beginning of an ID. record is the record that ref names, if it is
// a name.
func (s *store) find(ctx context.Context, ref string) (_ *entry, record string, err error) {
	es, err := s.entries(ctx)
	if err != nil {
		return nil, "", err
	}
	return lookup(es, ref)
}

// lookup is find among entries that were read already.
func lookup(es []*entry, ref string) (_ *entry, record string, err error) {
	prefix, maybeID := asID(ref)
	if maybeID && len(prefix) == 64 {
		if e := byPrefix(es, prefix); len(e) == 1 {
			return e[0], "", nil
		}
		// buildx writes the manifest's digest into --iidfile.
		for _, e := range es {
			if e.img.Target.Digest.Encoded() == prefix || e.details.manifest.Digest.Encoded() == prefix || e.indexOfTarget("sha256:"+prefix) >= 0 {
				return e, "", nil
			}
		}
	}
	named, nameErr := parseRef(ref)
	if nameErr == nil && !strings.HasPrefix(ref, "sha256:") {
		if e, record := byName(es, named); e != nil {
			return e, record, nil
		}
	}
	if maybeID {
		switch e := byPrefix(es, prefix); len(e) {
		case 0:
		case 1:
			return e[0], "", nil
		default:
			return nil, "", kind(errdefs.ErrInvalidArgument, "%d images have an ID that begins so: write more of it", len(e))
		}
	} else if nameErr != nil {
		return nil, "", nameErr
	}
	return nil, "", kind(errdefs.ErrNotFound, "no such image on this node: pull it first")
}

func byPrefix(es []*entry, prefix string) (out []*entry) {
	for _, e := range es {
		if strings.HasPrefix(e.img.ID.Encoded(), prefix) {
			out = append(out, e)
		}
	}
	return out
}

func byName(es []*entry, named reference.Named) (*entry, string) {
	name := recordName(named)
	for _, e := range es {
		if slices.Contains(e.records, name) {
			return e, name
		}
	}
	d, ok := named.(reference.Digested)
	if !ok {
		return nil, ""
	}
	// name@digest of something that was pulled by tag
	want := reference.FamiliarName(named) + "@" + d.Digest().String()
	for _, e := range es {
		if slices.Contains(e.img.Digests, want) || (e.details.manifest.Digest == d.Digest() && e.hasRepo(reference.FamiliarName(named))) {
			return e, ""
		}
	}
	return nil, ""
}

func (e *entry) hasRepo(repo string) bool {
	for _, r := range slices.Concat(e.records, e.holders) {
		if have, _, _ := splitRecord(r); have == repo {
			return true
		}
	}
	return false
}

// Tag implements Store.
func (s *store) Tag(ctx context.Context, ref, newRef string) error {
	ctx = s.scope(ctx)
	named, err := parseRef(newRef)
	if err == nil {
		if _, ok := named.(reference.Digested); ok {
			err = kind(errdefs.ErrInvalidArgument, "a digest cannot be given, it follows from the image")
		}
	}
	if err != nil {
		return wrap("tag", newRef, err)
	}
	s.names.Lock()
	defer s.names.Unlock()
	img, _, err := getImage(ctx, s, ref)
	if err != nil {
		return wrap("tag", ref, err)
	}
	if err := s.setName(ctx, recordName(named), img.Target); err != nil {
		return wrap("tag", newRef, diskError(s.root, err))
	}
	return nil
}

// Remove implements Store.
func (s *store) Remove(ctx context.Context, ref string, force bool) (untagged, deleted []string, err error) {
	untagged, deleted, err = s.remove(s.scope(ctx), ref, force)
	if err != nil {
		return nil, nil, wrap("remove", ref, err)
	}
	return untagged, deleted, nil
}

func (s *store) remove(ctx context.Context, ref string, force bool) (untagged, deleted []string, err error) {
	s.names.Lock()
	defer s.names.Unlock()
	e, record, err := s.find(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	if record == "" && !force && e.repositories() > 1 {
		return nil, nil, kind(errdefs.ErrConflict, "image %s has names in several repositories (%s): remove the names, or force",
			shortID(e.img.ID), strings.Join(e.img.Tags, ", "))
	}
	return removeEntry(ctx, s, e, record, force)
}

// RemoveUnchanged removes an image of a Store that Open made, with all its names. It refuses with a conflict if a container has it, or if its
// names have changed since it was listed: a build may have made the same image again.
func RemoveUnchanged(ctx context.Context, from Store, img Image) (untagged, deleted []string, err error) {
	s, ok := from.(*store)
	if !ok {
		return nil, nil, fmt.Errorf("image store of type %T has no records", from)
	}
	ctx = s.scope(ctx)
	s.names.Lock()
	defer s.names.Unlock()
	e, _, err := s.find(ctx, img.ID.String())
	if err != nil {
		return nil, nil, err
	}
	if !slices.Equal(e.img.Tags, img.Tags) || !slices.Equal(e.img.Digests, img.Digests) || !slices.Equal(e.img.Targets, img.Targets) {
		return nil, nil, kind(errdefs.ErrConflict, "image %s got other names meanwhile", shortID(img.ID))
	}
	return removeEntry(ctx, s, e, "", false)
}

// removeEntry removes one record of an image, or with none given the image. The caller holds names.
func removeEntry(ctx context.Context, s *store, e *entry, record string, force bool) (untagged, deleted []string, err error) {
	if gone := e.goWith(record); len(gone) < len(e.records) {
		if err := keepSiblings(ctx, s, e, gone, true); err != nil {
			return nil, nil, err
		}
		for _, r := range gone {
			if err := s.images.Delete(ctx, r); err != nil {
				return untagged, nil, err
			}
			untagged = append(untagged, familiar(r))
		}
		if len(e.siblings) > 0 {
			s.sweepSoon()
		}
		return untagged, nil, nil
	}
	users, err := s.users(ctx, e.img.ID)
	if err != nil {
		return nil, nil, err
	}
	if len(users) > 0 && !force {
		return nil, nil, usedBy(users)
	}
	if len(e.records) == 0 {
		untagged, err = removeVariant(ctx, s, e.img)
		return untagged, []string{e.img.ID.String()}, err
	}
	if err := keepSiblings(ctx, s, e, e.records, force); err != nil {
		return nil, nil, err
	}
	if len(users) > 0 {
		if err := s.createDangling(ctx, e.img.Target); err != nil {
			return nil, nil, err
		}
	}
	for _, r := range e.records {
		if strings.HasPrefix(r, danglingPrefix) {
			if len(users) > 0 {
				continue
			}
		} else {
			untagged = append(untagged, familiar(r))
		}
		if err := s.images.Delete(ctx, r); err != nil && !errdefs.IsNotFound(err) {
			return untagged, nil, err
		}
	}
	s.details.drop()
	if len(users) > 0 {
		return untagged, nil, nil
	}
	deleted, err = s.purge(ctx, e)
	return untagged, deleted, err
}

func usedBy(users []string) error {
	return kind(errdefs.ErrConflict, "image is being used by %s: remove the container first, or force to take only the name away",
		strings.Join(users[:min(len(users), 5)], ", "))
}

// keepSiblings is keepIfUsed for the variants that only the records in gone hold.
func keepSiblings(ctx context.Context, s *store, e *entry, gone []string, force bool) error {
	for _, v := range e.siblings {
		if slices.ContainsFunc(v.holders, func(r string) bool { return !slices.Contains(gone, r) }) {
			continue
		}
		if _, err := keepIfUsed(ctx, s, v.img, force); err != nil {
			return err
		}
	}
	return nil
}

// goWith is what is removed with a name, empty: the image. A repository's digests go with its last tag, as with Docker.
func (e *entry) goWith(record string) []string {
	if record == "" {
		return e.records
	}
	gone := []string{record}
	repo, tag, _ := splitRecord(record)
	for _, r := range e.records {
		other, otherTag, _ := splitRecord(r)
		switch {
		case r == record || other != repo:
		case tag == "" || otherTag != "":
			return []string{record}
		default:
			gone = append(gone, r)
		}
	}
	return gone
}

// repositories counts those in which the image has names.
func (e *entry) repositories() int {
	seen := map[string]bool{}
	for _, r := range e.records {
		if repo, _, _ := splitRecord(r); repo != "" {
			seen[repo] = true
		}
	}
	return len(seen)
}

// purge collects now and tells which of the image's parts are gone.
func (s *store) purge(ctx context.Context, e *entry) ([]string, error) {
	if err := s.collect(ctx); err != nil {
		return nil, err
	}
	deleted := []string{e.img.ID.String()}
	for _, v := range append([]*entry{e}, e.siblings...) {
		for _, c := range slices.Backward(v.details.chain) {
			if _, err := s.snaps.Stat(ctx, c.String()); errdefs.IsNotFound(err) && !v.details.packed && !slices.Contains(deleted, c.String()) {
				deleted = append(deleted, c.String())
			}
		}
	}
	return deleted, nil
}
