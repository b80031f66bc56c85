package stack

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// This file gathers what the gate of the managers must know, and only a client sees.

// droppedKey is an ignored key without which a service sees other files, or leaks its traffic.
type droppedKey struct {
	service string
	risk    project.Risk
}

// addRisk notes what the files newly put at stake.
func (s *Stack) addRisk(risks ...project.Risk) { s.risks = append(s.risks, risks...) }

func (s *Stack) dropKey(serviceKey, key, effect, fix string) {
	service := s.Name + "_" + serviceKey
	cause := fmt.Sprintf("service %s %s, because %s is not supported", service, effect, key)
	s.droppedKeys = append(s.droppedKeys, droppedKey{service: service, risk: project.Risk{Name: service + "." + key, Cause: cause, Fix: fix}})
}

// Review returns the facts for the deployment's project, with the names that the user allows.
func (d *Deployment) Review(ctx context.Context, p project.Project, allow []string) project.Review {
	review := project.Review{Allow: slices.Clone(allow), Risks: slices.Clone(d.stack.risks), ImageVolumes: map[string][]string{}}
	deployed := d.Before()

	for _, key := range d.stack.droppedKeys {
		if deployed[key.service].ID == "" { // One that runs without the key loses nothing by this deploy.
			review.Risks = append(review.Risks, key.risk)
		}
	}

	for _, b := range p.Binds {
		info, err := os.Stat(filepath.Join(d.stack.dir, b.Path))
		if err == nil && info.Mode().IsRegular() && len(b.Files) == 0 {
			review.SingleFiles = append(review.SingleFiles, b.Path)
		}
	}

	for _, s := range p.Services {
		container := s.Spec.TaskTemplate.ContainerSpec
		if givesUpMount(deployed[s.Spec.Name].Spec.TaskTemplate.ContainerSpec, container) {
			review.ImageVolumes[s.Spec.Name] = slices.Sorted(maps.Keys(d.DeclaredVolumes(ctx, container.Image, s.RegistryAuth)))
		}
	}
	return review
}

// givesUpMount reports whether a container has nothing any more at a path where it could keep data. before is nil for a new service.
func givesUpMount(before, after *swarm.ContainerSpec) bool {
	return slices.ContainsFunc(orZero(before).Mounts, func(was mount.Mount) bool {
		isKept := slices.ContainsFunc(after.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == path.Clean(was.Target) })
		return !isKept && !was.ReadOnly && was.Type != mount.TypeTmpfs
	})
}

// DeclaredVolumes returns the paths of an image's volumes, as the daemon or else the registry has it. It returns none if neither answers.
func (d *Deployment) DeclaredVolumes(ctx context.Context, image, auth string) (targets map[string]struct{}) {
	if local, err := d.ImageInspect(ctx, image); err == nil && local.Config != nil {
		return local.Config.Volumes
	}
	if !strings.Contains(image, "@") {
		return nil // Its registry has not answered a moment ago, or is not to be asked.
	}
	remote, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: auth})
	if err != nil || json.Unmarshal([]byte(remote.Descriptor.Annotations[volume.AnnotationVolumes]), &targets) != nil {
		return nil
	}
	return targets
}
