package image

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// An index holds the manifests that its labels keep from the collector.
const (
	labelContent = "containerd.io/gc.ref.content."
	labelDefault = labelContent + "m.0"      // the variant that the index stands for
	labelVariant = labelContent + "variant." // followed by the digest of any other
)

// listVariants lists the manifests below target; a manifest lists itself. A nested index that cannot be read is listed in place of its
// manifests. held are those that their index holds.
func listVariants(ctx context.Context, s *store, target ocispec.Descriptor) (out []Variant, held map[digest.Digest]bool) {
	listed, read, held := 0, map[digest.Digest]bool{}, map[digest.Digest]bool{}
	for queue := []Variant{{Manifest: target}}; len(queue) > 0; queue = queue[1:] {
		v := queue[0]
		if !images.IsIndexType(v.Manifest.MediaType) || len(v.indexes) == maxNesting-1 {
			out = append(out, v)
			continue
		}
		if read[v.Manifest.Digest] {
			continue
		}
		read[v.Manifest.Digest] = true
		e, err := readManifest(ctx, s, v.Manifest)
		info, infoErr := s.content.Info(ctx, v.Manifest.Digest)
		if err != nil || infoErr != nil || len(e.Manifests) == 0 {
			out = append(out, v)
			continue
		}
		for key, child := range info.Labels {
			if strings.HasPrefix(key, labelContent) && (len(v.indexes) == 0 || held[v.Manifest.Digest]) {
				held[digest.Digest(child)] = true
			}
		}
		for _, m := range e.Manifests {
			if listed++; listed <= maxNesting*maxManifests && m.Digest.Validate() == nil {
				queue = append(queue, Variant{Manifest: m, indexes: append(slices.Clip(v.indexes), v.Manifest)})
			}
		}
	}
	return out, held
}

// readVariant reads a variant of which all blobs are in the store. The config of an attestation is not looked at.
func readVariant(ctx context.Context, s *store, v Variant) (*details, error) {
	e, err := readManifest(ctx, s, v.Manifest)
	if err != nil {
		return nil, err
	}
	if e.Config == nil {
		return nil, kind(errdefs.ErrInvalidArgument, "index %s is empty or nested too deep", v.Manifest.Digest)
	}
	d := &details{target: v.Manifest, manifest: v.Manifest, configD: *e.Config, layers: e.Layers, indexes: v.indexes}
	for _, b := range d.blobs() {
		if _, err := s.content.Info(ctx, b.Digest); errdefs.IsNotFound(err) {
			return nil, kind(errdefs.ErrNotFound, "blob %.100q is missing", b.Digest)
		} else if err != nil {
			return nil, err
		}
	}
	if v.Attests() != "" {
		return d, nil
	}
	return d, s.readConfig(ctx, d, nil, "")
}

// describeVariants lists the variants of an index, with the details of those that it holds.
func describeVariants(ctx context.Context, s *store, index ocispec.Descriptor) ([]Variant, error) {
	all, held := listVariants(ctx, s, index)
	for i, v := range all {
		if !held[v.Manifest.Digest] {
			continue
		}
		delete(held, v.Manifest.Digest) // it may be listed for many platforms
		d, err := readVariant(ctx, s, v)
		if errdefs.IsNotFound(err) || errdefs.IsInvalidArgument(err) {
			continue // the build cache can keep an index, and so its labels, without what they name
		}
		if err == nil {
			err = measure(ctx, s, d)
		}
		if err != nil {
			return nil, err
		}
		all[i].details, all[i].Blobs = d, d.blobs()
	}
	return all, nil
}

// held returns the images that the index holds.
func (d *details) held() (out []*details) {
	for _, v := range d.variants {
		if v.details != nil && v.Attests() == "" {
			out = append(out, v.details)
		}
	}
	return out
}

// runsBetter reports whether this machine prefers a to b.
func runsBetter(a, b *details) bool {
	host, pa, pb := platforms.Default(), a.image().Platform(), b.image().Platform()
	return host.Match(pa) && (!host.Match(pb) || host.Less(pa, pb))
}

// hold makes the indexes above d keep it, and with asDefault stand for it. The caller holds names.
func hold(ctx context.Context, s *store, d *details, asDefault bool) error {
	defer s.details.drop()
	child := d.manifest.Digest.String()
	for _, index := range slices.Backward(d.indexes) {
		info, err := s.content.Info(ctx, index.Digest)
		if err != nil {
			return err
		}
		labels := map[string]string{labelVariant + child: child}
		if asDefault {
			labels = map[string]string{labelDefault: child}
			if old := info.Labels[labelDefault]; old != "" && old != child {
				labels[labelVariant+old] = old
			}
		}
		if err := s.label(ctx, index.Digest, labels); err != nil {
			return err
		}
		child = index.Digest.String()
	}
	return nil
}

// addVariant adds an unpacked image to its index, which stands for it unless it has a better one for this machine.
func addVariant(ctx context.Context, s *store, d *details) error {
	s.details.drop() // it may have been described while it was packed
	if len(d.indexes) == 0 {
		return nil
	}
	s.names.Lock()
	defer s.names.Unlock()
	current, err := s.describe(ctx, d.indexes[0]) // fails for the first
	return hold(ctx, s, d, err != nil || !runsBetter(current, d))
}

// adopt makes an image of blobs that a load or a build has put into the store. It takes the complete variants, for only these platforms if any
// are given, with their attestations. It unpacks and returns the best for this machine; Prepare unpacks the others.
func adopt(ctx context.Context, s *store, target ocispec.Descriptor, only []ocispec.Platform, load *loadGuard) (*details, error) {
	all, _ := listVariants(ctx, s, target)
	var take []*details
	var why error
	for _, v := range all {
		p := v.Manifest.Platform
		if v.Attests() != "" || p != nil && p.OS == "unknown" || slices.ContainsFunc(take, func(d *details) bool { return d.manifest.Digest == v.Manifest.Digest }) {
			continue
		}
		d, err := readVariant(ctx, s, v)
		if err != nil && !errdefs.IsNotFound(err) && (!errdefs.IsInvalidArgument(err) || p != nil && platforms.DefaultStrict().Match(*p)) {
			return nil, err
		}
		if why = cmp.Or(why, err); err == nil && (len(only) == 0 || slices.ContainsFunc(only, d.image().isFor)) {
			take = append(take, d)
		}
	}
	if len(take) == 0 {
		if len(only) > 0 && !errdefs.IsInvalidArgument(why) {
			why = kind(errdefs.ErrNotFound, "image %.19s has no complete variant for %s: choose another platform, or none", target.Digest, formatPlatforms(only))
		}
		return nil, cmp.Or(why, kind(errdefs.ErrNotFound, "index %s lists no image", target.Digest))
	}
	sort.SliceStable(take, func(i, j int) bool { return runsBetter(take[i], take[j]) })
	for _, v := range all {
		if slices.ContainsFunc(take, func(d *details) bool { return d.manifest.Digest == v.Attests() }) {
			if d, err := readVariant(ctx, s, v); err == nil { // the image runs without it
				take = append(take, d)
			}
		}
	}
	for i, d := range take {
		if err := adoptVariant(ctx, s, *d, i == 0, load); err != nil {
			return nil, err
		}
	}
	return take[0], nil
}

func adoptVariant(ctx context.Context, s *store, d details, unpack bool, load *loadGuard) error {
	here := source{host: "this node", load: load}
	claim := append(slices.Clip(d.indexes), d.manifest, d.configD)
	if !unpack {
		claim, d.chain = append(claim, d.layers...), nil
	}
	for _, b := range claim { // checks the sizes too
		if err := s.fetch(ctx, here, b, nil); err != nil {
			return err
		}
	}
	if unpack {
		return s.assemble(ctx, here, &d, func(Progress) {})
	}
	if err := s.persist(ctx, &d); err != nil {
		return err
	}
	if err := s.link(ctx, &d); err != nil {
		return err
	}
	s.names.Lock()
	defer s.names.Unlock()
	return hold(ctx, s, &d, false)
}

// RemoveVariant implements Store.
func (s *store) RemoveVariant(ctx context.Context, img Image) ([]string, error) {
	s.names.Lock()
	defer s.names.Unlock()
	untagged, err := removeVariant(s.scope(ctx), s, img)
	if err != nil {
		return untagged, wrap("remove", img.Manifest.Digest.String(), err)
	}
	return untagged, nil
}

func removeVariant(ctx context.Context, s *store, img Image) (untagged []string, err error) {
	es, err := s.entries(ctx)
	if err != nil {
		return nil, err
	}
	kept, err := keepIfUsed(ctx, s, img, true)
	if err != nil {
		return nil, err
	}
	defer s.details.drop()
	gone := img.Manifest.Digest
	for _, e := range es {
		for i, d := range e.targets {
			record := e.records[i]
			rest := slices.DeleteFunc(d.held(), func(v *details) bool { return v.manifest.Digest == gone })
			if len(rest) > 0 {
				err = release(ctx, s, d, gone, rest)
			} else if d.manifest.Digest == gone && (!kept || record != danglingPrefix+gone.String()) {
				if err = s.images.Delete(ctx, record); err == nil && !strings.HasPrefix(record, danglingPrefix) {
					untagged = append(untagged, familiar(record))
				}
			}
			if err != nil {
				return untagged, err
			}
		}
	}
	return untagged, s.collect(ctx)
}

// release takes a manifest and its attestations from an index. The default moves first, so that a crash leaves a readable image.
func release(ctx context.Context, s *store, index *details, gone digest.Digest, rest []*details) error {
	if index.manifest.Digest == gone {
		sort.SliceStable(rest, func(i, j int) bool { return runsBetter(rest[i], rest[j]) })
		if err := hold(ctx, s, rest[0], true); err != nil {
			return err
		}
	}
	for _, v := range index.variants {
		if v.details == nil || v.Manifest.Digest != gone && v.Attests() != gone {
			continue
		}
		info, err := s.content.Info(ctx, v.indexes[len(v.indexes)-1].Digest)
		if err != nil {
			return err
		}
		labels := map[string]string{labelVariant + v.Manifest.Digest.String(): ""} // an update without fields would replace all labels
		for key, child := range info.Labels {
			if child == v.Manifest.Digest.String() {
				labels[key] = ""
			}
		}
		if err := s.label(ctx, info.Digest, labels); err != nil {
			return err
		}
	}
	return nil
}

// keepIfUsed makes an untagged image of a variant that is about to lose its index, if containers need it to start again. Without force that is
// a conflict.
func keepIfUsed(ctx context.Context, s *store, img Image, force bool) (bool, error) {
	users, err := s.users(ctx, img.ID)
	if err != nil || len(users) == 0 {
		return false, err
	}
	if !force {
		return false, usedBy(users)
	}
	m := img.Manifest
	return true, s.createDangling(ctx, ocispec.Descriptor{MediaType: m.MediaType, Digest: m.Digest, Size: m.Size})
}
