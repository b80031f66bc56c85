package stack

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/knowndb"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// imageStorage is what an image says about where its data goes.
type imageStorage struct {
	volumes   []string // nil: the image could not be read
	directory string   // see volume.ImageDirectory
}

// DeclaredVolumes returns the paths of an image's volumes in order, as the daemon or else the registry has it, and nil if neither answers.
func (d *Deployment) DeclaredVolumes(ctx context.Context, image, auth string) []string {
	d.inspectVolumes(ctx, map[string]string{image: auth})
	return d.imageStorage[image].volumes
}

// imageDirectories returns the PGDATA of the deployed and the next image of some services, whose next images were inspected.
// Only PostgreSQL has one, so no other service costs a look at its deployed image.
func (d *Deployment) imageDirectories(ctx context.Context, services []project.Service) map[string]project.ImageDirectories {
	deployed := map[string]string{} // by service
	logins := map[string]string{}   // by image
	for _, s := range services {
		next := s.Spec.TaskTemplate.ContainerSpec.Image
		if d.imageStorage[next].directory == "" {
			continue
		}

		image := d.Before()[s.Spec.Name].Spec.TaskTemplate.ContainerSpec.Image
		deployed[s.Spec.Name] = image
		logins[image] = ""
		if knowndb.Repository(image) == knowndb.Repository(next) { // No other registry may get that login.
			logins[image] = s.RegistryAuth
		}
	}
	if len(deployed) == 0 {
		return nil
	}

	d.inspectVolumes(ctx, logins)
	directories := map[string]project.ImageDirectories{}
	for _, s := range services {
		if image, found := deployed[s.Spec.Name]; found {
			next := s.Spec.TaskTemplate.ContainerSpec.Image
			directories[s.Spec.Name] = project.ImageDirectories{Deployed: d.imageStorage[image].directory, Next: d.imageStorage[next].directory}
		}
	}
	return directories
}

// namesOtherDirectory reports whether a service changes its own PGDATA or -D. Only its image can tell whether the files then move.
func namesOtherDirectory(before, after *swarm.ContainerSpec) bool {
	const ofAnyImage = "/"
	return volume.DirectoryWithImage(before, ofAnyImage) != volume.DirectoryWithImage(after, ofAnyImage)
}

// inspectVolumes adds images to imageStorage, in two round trips. logins has the registry login of each.
func (d *Deployment) inspectVolumes(ctx context.Context, logins map[string]string) {
	if d.imageStorage == nil {
		d.imageStorage = map[string]imageStorage{}
	}
	wasAsked := func(image string) bool {
		_, found := d.imageStorage[image]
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
		d.imageStorage[image] = imageStorage{}
		local, err := d.ImageInspect(ctx, localNames[i])
		switch {
		case err == nil && local.Config != nil:
			d.imageStorage[image] = imageStorage{volumes: cleanPaths(local.Config.Volumes), directory: volume.ImageDirectory(local.Config.Env)}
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
			d.imageStorage[image] = imageStorage{volumes: cleanPaths(volumes), directory: found.Descriptor.Annotations[volume.AnnotationDirectory]}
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
