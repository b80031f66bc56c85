package stack

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/output"
	"skein/cmd/cli/routes"
	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// Project returns the stack for the managers, with its images resolved.
func (d *Deployment) Project(ctx context.Context) (p project.Project, err error) {
	s, deployed := d.stack, d.deployed(d.Name)
	p = project.Project{Secrets: ownData(s.Secrets), Configs: ownData(s.Configs), Notify: s.notify, Prune: d.Prune}
	p.Binds, p.Networks = s.binds, s.ownNetworks()
	p.MaskingHooks = append([]string{}, s.maskingHooks...) // An empty list says that the files have none any more.
	keptTags := map[string]bool{}                          // the services whose digest is not what the registry says now
	var notes []stackfile.Note
	isNoted := map[uncheckedOutcome]bool{}
	defer func() { fmt.Fprint(output.Wrapped(d.cli.Err()), stackfile.Format(notes)) }()
	for key, spec := range sorted(s.Services) {
		service := project.Service{Spec: *spec, DependsOn: map[string]string{}}
		for other, condition := range s.dependsOn[key] {
			service.DependsOn[s.Services[other].Name] = condition
		}
		service.Batches = d.ComposeFirst && slices.Contains(s.unpaced, key)
		service.DefaultOrder = slices.Contains(s.unordered, key)
		task, have := &service.Spec.TaskTemplate, deployed[spec.Name].Spec
		task.ContainerSpec, task.Placement = new(*task.ContainerSpec), new(orZero(task.Placement)) // the stack stays as it was read
		image := task.ContainerSpec.Image
		if d.RegistryAuth {
			if service.RegistryAuth, err = command.RetrieveAuthTokenFromImage(d.cli.ConfigFile(), image); err != nil {
				return p, err
			}
		}
		task.ContainerSpec.Image = tagged(image)
		built := d.built[tagged(image)]
		keep := have.Labels[convert.LabelImage] == image
		if kept, isKept := s.keptImages[key]; isKept {
			keep = false
			keptTags[spec.Name] = true
			task.ContainerSpec.Image = kept.ContainerSpec.Image
			task.Placement.Platforms = orZero(kept.Placement).Platforms
		} else if d.pullPolicyKeeps(ctx, key, have, service.RegistryAuth) {
			keep = true
		} else if built != "" || d.ResolveImage == "always" || d.ResolveImage == "changed" && !keep {
			found, err := PinImage(ctx, d, task, cmp.Or(built, tagged(image)), service.RegistryAuth)
			if err != nil && (built != "" || ctx.Err() != nil) {
				return p, fmt.Errorf("%s%w", s.place("services", key, "image"), err)
			}

			unchecked := judgeLookup(spec.Name, image, have, found, err)
			keep = false
			if unchecked != nil && built == "" {
				keep = unchecked.Kept
				keptTags[spec.Name] = true
				hasSubstitute := err == nil
				if !keep && !hasSubstitute {
					hasSubstitute = pinLikeDeployed(task, image, deployed)
				}
				if err := d.recordUnchecked(*unchecked, have, hasSubstitute); err != nil {
					return p, err
				}
				if outcome := (uncheckedOutcome{image, keep}); !isNoted[outcome] {
					isNoted[outcome] = true
					notes = append(notes, s.uncheckedNote(key, *unchecked, hasSubstitute))
				}
			}
		}
		if keep {
			keptTags[spec.Name] = true
			task.ContainerSpec.Image, task.Placement.Platforms = have.TaskTemplate.ContainerSpec.Image, orZero(have.TaskTemplate.Placement).Platforms
		}
		routes.PortChooser{Daemon: d, Auth: service.RegistryAuth, Warnings: d.cli.Err()}.Set(ctx, &service.Spec, d.withPromotedPort(key, have))
		p.Services = append(p.Services, service)
	}
	d.alignHooks(p.Services, keptTags)

	if d.Preview == nil {
		p.Backup = s.backup
	}
	p.RestoreSecrets = d.RestoreSecrets
	d.addBuilds(&p)
	d.addSource(&p)
	return p, nil
}

// runs reports whether a deployed service has an image of the files, with whatever digest that name had.
func runs(have swarm.ServiceSpec, image string) bool {
	return strings.HasPrefix(orZero(have.TaskTemplate.ContainerSpec).Image+"@", tagged(image)+"@")
}

func ownData(all map[string]Data) (own []swarm.SecretSpec) {
	seen := map[string]bool{} // two keys may have one name
	for _, d := range sorted(all) {
		if !d.External && !seen[d.Name] {
			own, seen[d.Name] = append(own, d.SecretSpec), true
		}
	}
	return own
}

func (s *Stack) ownNetworks() (own []network.CreateRequest) {
	for _, n := range sorted(s.Networks) {
		if !n.External && !slices.ContainsFunc(own, func(r network.CreateRequest) bool { return r.Name == n.Name }) {
			n.Driver = cmp.Or(n.Driver, "overlay")
			own = append(own, n.request())
		}
	}
	return own
}

func (n Network) request() network.CreateRequest {
	return network.CreateRequest{
		Name: n.Name, Driver: n.Driver, IPAM: n.IPAM, Internal: n.Internal, Attachable: n.Attachable, Options: n.Options, Labels: n.Labels,
		EnableIPv4: n.EnableIPv4, EnableIPv6: n.EnableIPv6,
	}
}

// tagged spells an image as Docker's client does in a spec.
func tagged(image string) string {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		return reference.FamiliarString(reference.TagNameOnly(named))
	}
	return image
}

// PinImage gives a task the digest and the platforms of the image called name. The result is that of Docker's client, or a stack that passes from
// one client to the other would lose its tasks.
func PinImage(ctx context.Context, c client.APIClient, task *swarm.TaskSpec, name, auth string) (client.DistributionInspectResult, error) {
	found, err := c.DistributionInspect(ctx, name, client.DistributionInspectOptions{EncodedRegistryAuth: auth})
	if err != nil {
		return found, err
	}

	if cs := task.ContainerSpec; !strings.Contains(cs.Image, "@") {
		cs.Image = tagged(cs.Image) + "@" + found.Descriptor.Digest.String()
	}
	var platforms []swarm.Platform
	for _, p := range found.Platforms {
		to := swarm.Platform{OS: p.OS, Architecture: p.Architecture}
		if to.Architecture == "arm" { // nodes call it armv7l and the like
			to.Architecture = ""
		}
		if p.OS != "unknown" && p.Architecture != "unknown" && !slices.Contains(platforms, to) {
			platforms = append(platforms, to)
		}
	}
	if len(platforms) > 0 {
		task.Placement = cmp.Or(task.Placement, &swarm.Placement{})
		task.Placement.Platforms = platforms
	}
	return found, nil
}
