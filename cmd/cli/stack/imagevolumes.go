package stack

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"skein/manager/api/volume"
)

// DeclaredVolumes returns the paths of an image's volumes in order, as the daemon or else the registry has it, and nil if neither answers.
func (d *Deployment) DeclaredVolumes(ctx context.Context, image, auth string) []string {
	d.inspectVolumes(ctx, map[string]string{image: auth})
	return d.declaredVolumes[image]
}

// inspectVolumes adds images to declaredVolumes, in two round trips. logins has the registry login of each.
func (d *Deployment) inspectVolumes(ctx context.Context, logins map[string]string) {
	if d.declaredVolumes == nil {
		d.declaredVolumes = map[string][]string{}
	}
	wasAsked := func(image string) bool {
		_, found := d.declaredVolumes[image]
		return found
	}
	images := slices.DeleteFunc(slices.Sorted(maps.Keys(logins)), wasAsked)

	var localNames []string
	for _, image := range images {
		localNames = append(localNames, cmp.Or(d.promotedDigest(image), image))
	}
	d.expect(Lookups{LocalImages: localNames})

	remote := map[string]string{}
	for i, image := range images {
		d.declaredVolumes[image] = nil
		local, err := d.ImageInspect(ctx, localNames[i])
		switch {
		case err == nil && local.Config != nil:
			d.declaredVolumes[image] = cleanPaths(local.Config.Volumes)
		case d.promotedDigest(image) != "": // No registry has it.
		case strings.Contains(image, "@"): // Otherwise its registry has not answered a moment ago, or is not to be asked.
			remote[image] = logins[image]
		}
	}

	d.expect(Lookups{Images: remote})
	for image, login := range sorted(remote) {
		var volumes map[string]struct{}
		found, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: login})
		if err == nil && json.Unmarshal([]byte(found.Descriptor.Annotations[volume.AnnotationVolumes]), &volumes) == nil {
			d.declaredVolumes[image] = cleanPaths(volumes)
		}
	}
}

func (d *Deployment) expect(lookups Lookups) {
	if d.LookUpAhead != nil {
		d.LookUpAhead(lookups)
	}
}

// cleanPaths never returns nil, which stands for volumes that are not known.
func cleanPaths(volumes map[string]struct{}) []string {
	paths := []string{}
	for target := range sorted(volumes) {
		paths = append(paths, path.Clean(target))
	}
	return paths
}
