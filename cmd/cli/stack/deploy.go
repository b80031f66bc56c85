package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/manager/api/protection"
)

// Apply creates or updates the stack by Docker's API, if it is too large for one deploy.
func (d *Deployment) Apply(ctx context.Context) error {
	// Secrets go first: only managers can tell that one has changed. Pruned services free their ports.
	for _, step := range []func(context.Context) error{d.keepProtection, d.applyData, d.createNetworks, d.prune, d.applyServices} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// keepProtection adds the policies of volumes and the gates of routes that the files leave out, as managers do for a Project.
func (d *Deployment) keepProtection(context.Context) error {
	change := protection.Change{After: slices.Collect(maps.Values(d.stack.Services))}
	for name, s := range d.deployed(d.Name) {
		change.Before = append(change.Before, &s.Spec)
		if !d.Prune && d.stack.Services[strings.TrimPrefix(name, d.Name+"_")] == nil {
			change.Untouched = append(change.Untouched, &s.Spec)
		}
	}
	decision := protection.Deploy(change)
	for _, spec := range d.stack.Services {
		spec.Labels = decision.ApplyTo(spec).Labels
	}
	for _, warning := range decision.Warnings() {
		fmt.Fprintln(d.cli.Err(), "warning:", warning)
	}
	return nil
}

func (d *Deployment) applyData(ctx context.Context) (err error) {
	ids := map[[2]string]string{}
	for _, kind := range dataKinds(d, d.stack) {
		for _, data := range sorted(kind.wanted) {
			if data.External && !d.stack.uses(data.Name) {
				continue
			}
			if ids[[2]string{kind.name, data.Name}], err = kind.apply(ctx, data, d.cli.Out()); err != nil {
				return fmt.Errorf("%s %s: %w", kind.name, data.Name, err)
			}
		}
	}
	for _, spec := range d.stack.Services {
		setIDs(spec.TaskTemplate.ContainerSpec, func(kind, name string) string { return ids[[2]string{kind, name}] })
	}
	return nil
}

func (d *Deployment) createNetworks(ctx context.Context) error {
	list, err := d.NetworkList(ctx, client.NetworkListOptions{Filters: client.Filters{}.Add("label", convert.LabelNamespace+"="+d.Name)})
	if err != nil {
		return err
	}
	exists := map[string]bool{}
	for _, n := range list.Items {
		exists[n.Name] = true
	}
	for _, n := range sorted(d.stack.Networks) {
		if n.External || exists[n.Name] {
			continue
		}
		fmt.Fprintln(d.cli.Out(), "Creating network", n.Name)
		n.Driver, exists[n.Name] = cmp.Or(n.Driver, "overlay"), true
		if _, err := d.NetworkCreate(ctx, n.Name, n.NetworkCreateOptions); err != nil {
			return fmt.Errorf("failed to create network %s: %w", n.Name, err)
		}
	}
	return nil
}

func (d *Deployment) prune(ctx context.Context) error {
	for name, s := range sorted(d.stored(d.Name)) {
		if !d.Prune || d.stack.Services[strings.TrimPrefix(name, d.Name+"_")] != nil {
			continue
		}
		fmt.Fprintln(d.cli.Out(), "Removing service", name)
		if _, err := d.ServiceRemove(ctx, s.ID, client.ServiceRemoveOptions{}); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("failed to remove service %s: %w", name, err)
		}
	}
	return nil
}

func (d *Deployment) applyServices(ctx context.Context) (err error) {
	ids, deployed := map[string]string{}, d.stored(d.Name)
	// Services that give up ports go first: another may take them.
	specs := slices.SortedFunc(maps.Values(d.stack.Services), func(a, b *swarm.ServiceSpec) int {
		return cmp.Or(freedPorts(deployed[b.Name], b)-freedPorts(deployed[a.Name], a), cmp.Compare(a.Name, b.Name))
	})
	for _, spec := range specs {
		var auth string
		if d.RegistryAuth {
			if auth, err = command.RetrieveAuthTokenFromImage(d.cli.ConfigFile(), spec.TaskTemplate.ContainerSpec.Image); err != nil {
				return err
			}
		}
		if ids[spec.Name] = deployed[spec.Name].ID; ids[spec.Name] != "" {
			if err := d.update(ctx, ids[spec.Name], spec, auth); err != nil {
				return fmt.Errorf("failed to update service %s: %w", spec.Name, err)
			}
			continue
		}
		fmt.Fprintln(d.cli.Out(), "Creating service", spec.Name)
		created, err := d.ServiceCreate(ctx, client.ServiceCreateOptions{Spec: *spec, EncodedRegistryAuth: auth, QueryRegistry: d.ResolveImage != "never"})
		if err != nil {
			return fmt.Errorf("failed to create service %s: %w", spec.Name, err)
		}
		ids[spec.Name] = created.ID
	}
	if d.Detach {
		return nil
	}
	for name, id := range sorted(ids) {
		if failure := service.WaitOnService(ctx, d.cli, id, d.Quiet); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
	}
	return err
}

func freedPorts(have swarm.Service, want *swarm.ServiceSpec) int {
	kept := ingressPorts(want.EndpointSpec.Ports)
	return len(slices.DeleteFunc(ingressPorts(have.Endpoint.Ports), func(port string) bool { return slices.Contains(kept, port) }))
}

func (d *Deployment) update(ctx context.Context, id string, spec *swarm.ServiceSpec, auth string) error {
	fmt.Fprintf(d.cli.Out(), "Updating service %s (id: %s)\n", spec.Name, id)

	var notes []string
	err := daemon.UntilInSequence(ctx, func(ctx context.Context) (err error) {
		notes, err = d.tryUpdate(ctx, id, *spec, auth)
		return err
	})
	for _, note := range notes {
		fmt.Fprintln(d.cli.Err(), note)
	}
	return err
}

// tryUpdate reads a service and writes the file's spec over it, once.
func (d *Deployment) tryUpdate(ctx context.Context, id string, spec swarm.ServiceSpec, auth string) (notes []string, _ error) {
	now, err := d.ServiceInspect(ctx, id, client.ServiceInspectOptions{}) // its version moves while an earlier update rolls
	if err != nil {
		return nil, err
	}

	// What this try takes from the service must not reach the next one.
	spec.TaskTemplate.ContainerSpec = new(*spec.TaskTemplate.ContainerSpec)
	spec.TaskTemplate.Placement = new(orZero(spec.TaskTemplate.Placement))

	have, task := now.Service.Spec, &spec.TaskTemplate
	keepImage := d.ResolveImage != "always" && have.Labels[convert.LabelImage] == task.ContainerSpec.Image && d.built[tagged(task.ContainerSpec.Image)] == ""
	key := strings.TrimPrefix(spec.Name, d.Name+"_")
	keepImage = keepImage || d.pullPolicyKeeps(ctx, key, have, auth)
	if image := task.ContainerSpec.Image; !keepImage && d.ResolveImage != "never" && runs(have, image) { // Docker's client would drop the digest
		found, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: auth})
		if unchecked := judgeLookup(spec.Name, image, have, found, err); unchecked != nil {
			keepImage = unchecked.Kept
			notes = append(notes, d.stack.uncheckedNote(key, *unchecked, err == nil).String())
		}
	}
	if keepImage { // with what was resolved for it
		task.ContainerSpec.Image, task.Placement.Platforms = have.TaskTemplate.ContainerSpec.Image, orZero(have.TaskTemplate.Placement).Platforms
	}
	task.ForceUpdate = have.TaskTemplate.ForceUpdate
	r, err := d.ServiceUpdate(ctx, id, client.ServiceUpdateOptions{
		Version: now.Service.Version, Spec: spec, EncodedRegistryAuth: auth, QueryRegistry: !keepImage && d.ResolveImage != "never",
	})
	return append(notes, r.Warnings...), err
}
