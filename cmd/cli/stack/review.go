package stack

import (
	"context"
	"encoding/json"
	"fmt"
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
	service, key string // as in the file
	risk         project.Risk
}

// addRisk notes what the files newly put at stake.
func (s *Stack) addRisk(risks ...project.Risk) { s.risks = append(s.risks, risks...) }

func (s *Stack) dropKey(serviceKey, key, effect, fix string) {
	service := s.Name + "_" + serviceKey
	cause := fmt.Sprintf("service %s %s, because %s is not supported", service, effect, key)
	s.droppedKeys = append(s.droppedKeys, droppedKey{service: serviceKey, key: key, risk: project.Risk{Name: service + "." + key, Cause: cause, Fix: fix}})
}

// judgeDroppedKeys makes a risk of each key that a new service has, or that takes the place of a mount. Any other service loses nothing.
func (d *Deployment) judgeDroppedKeys(source *Source) {
	for _, dropped := range d.stack.droppedKeys {
		wanted := d.stack.Services[dropped.service]
		deployed := d.Before()[wanted.Name].Spec
		replacesMount := source.edits("services", dropped.service, dropped.key) &&
			givesUpMount(deployed.TaskTemplate.ContainerSpec, wanted.TaskTemplate.ContainerSpec)

		if d.addsService(source, dropped.service) || replacesMount {
			d.stack.addRisk(dropped.risk)
		}
	}
}

// addsService reports whether a service neither exists, nor was in the files of the stack before its removal.
func (d *Deployment) addsService(source *Source, key string) bool {
	hasIt := func(f project.SourceFile) bool {
		_, isWritten := valueAt([]byte(f.Text), []string{"services", key})
		return isWritten
	}

	deployed := source.app.deployedFrom
	wasDeployed := !deployed.Outdated && slices.ContainsFunc(deployed.Files, hasIt)
	return d.Before()[d.Name+"_"+key].ID == "" && !wasDeployed
}

// Review returns the facts for the deployment's project, with the names that the user allows.
func (d *Deployment) Review(ctx context.Context, p project.Project, allow []string) project.Review {
	review := project.Review{Allow: slices.Clone(allow), Risks: slices.Clone(d.stack.risks), ImageVolumes: map[string][]string{}}
	deployed := d.Before()

	for _, b := range p.Binds {
		info, err := os.Stat(filepath.Join(d.stack.dir, b.Path))
		if err == nil && info.Mode().IsRegular() && len(b.Files) == 0 {
			review.SingleFiles = append(review.SingleFiles, b.Path)
		}
	}

	for _, s := range p.Services {
		before, after := deployed[s.Spec.Name].Spec.TaskTemplate.ContainerSpec, s.Spec.TaskTemplate.ContainerSpec
		if before != nil && before.Image != after.Image || givesUpMount(before, after) {
			review.ImageVolumes[s.Spec.Name] = d.DeclaredVolumes(ctx, after.Image, s.RegistryAuth)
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

// DeclaredVolumes returns the paths of an image's volumes in order, as the daemon or else the registry has it, and nil if neither answers.
func (d *Deployment) DeclaredVolumes(ctx context.Context, image, auth string) (targets []string) {
	if targets, wasAsked := d.declaredVolumes[image]; wasAsked {
		return targets
	}

	if volumes, isKnown := d.inspectVolumes(ctx, image, auth); isKnown {
		targets = []string{}
		for target := range sorted(volumes) {
			targets = append(targets, path.Clean(target))
		}
	}

	if d.declaredVolumes == nil {
		d.declaredVolumes = map[string][]string{}
	}
	d.declaredVolumes[image] = targets
	return targets
}

func (d *Deployment) inspectVolumes(ctx context.Context, image, auth string) (volumes map[string]struct{}, isKnown bool) {
	if local, err := d.ImageInspect(ctx, image); err == nil && local.Config != nil {
		return local.Config.Volumes, true
	}
	if !strings.Contains(image, "@") {
		return nil, false // Its registry has not answered a moment ago, or is not to be asked.
	}

	remote, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: auth})
	if err != nil {
		return nil, false
	}
	err = json.Unmarshal([]byte(remote.Descriptor.Annotations[volume.AnnotationVolumes]), &volumes)
	return volumes, err == nil
}
