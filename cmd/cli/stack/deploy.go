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

	"skein/cmd/cli/stackfile"
)

// Options are those of stack deploy.
type Options struct {
	Name                               string
	ResolveImage                       string // always, changed or never
	RegistryAuth, Prune, Detach, Quiet bool
	// RunFlags: the cluster takes options of docker run in a service.
	RunFlags bool
}

// deployment is one run of Deploy.
type deployment struct {
	*cluster
	Options
	cli   command.Cli
	stack *Stack
}

// Deploy creates or updates a stack. It lists what it ignores, and changes nothing if the check finds that a part would be refused.
func Deploy(ctx context.Context, cli command.Cli, source *Source, o Options) error {
	if strings.Trim(o.Name, " \t\r\n\"'") == "" {
		return fmt.Errorf("invalid stack name: %q", o.Name)
	}
	if !slices.Contains([]string{"always", "changed", "never"}, o.ResolveImage) {
		return fmt.Errorf("invalid option %s for flag --resolve-image: want always, changed or never", o.ResolveImage)
	}
	c, err := inspectCluster(ctx, cli.Client(), o.RunFlags)
	if err != nil {
		return err
	}
	s, err := c.read(ctx, source, o.Name, cli.Err())
	if s != nil {
		fmt.Fprint(cli.Err(), stackfile.Format(s.Ignored))
	}
	if err != nil {
		return fmt.Errorf("%w\nstack %s was not deployed: nothing was changed", err, o.Name)
	}
	d := deployment{c, o, cli, s}
	// Secrets go first: only managers can tell that one has changed. Pruned services free their ports.
	for _, step := range []func(context.Context) error{d.applyData, d.createNetworks, d.prune, d.applyServices} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (d deployment) applyData(ctx context.Context) (err error) {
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

func (d deployment) createNetworks(ctx context.Context) error {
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

func (d deployment) prune(ctx context.Context) error {
	for name, s := range sorted(d.deployed(d.Name)) {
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

func (d deployment) applyServices(ctx context.Context) (err error) {
	ids, deployed := map[string]string{}, d.deployed(d.Name)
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

func (d deployment) update(ctx context.Context, id string, spec *swarm.ServiceSpec, auth string) error {
	fmt.Fprintf(d.cli.Out(), "Updating service %s (id: %s)\n", spec.Name, id)
	now, err := d.ServiceInspect(ctx, id, client.ServiceInspectOptions{}) // its version moves while an earlier update rolls
	if err != nil {
		return err
	}
	have, task := now.Service.Spec, &spec.TaskTemplate
	keepImage := d.ResolveImage != "always" && have.Labels[convert.LabelImage] == task.ContainerSpec.Image
	if keepImage { // with what was resolved for it
		task.ContainerSpec.Image, task.Placement.Platforms = have.TaskTemplate.ContainerSpec.Image, orZero(have.TaskTemplate.Placement).Platforms
	}
	task.ForceUpdate = have.TaskTemplate.ForceUpdate
	r, err := d.ServiceUpdate(ctx, id, client.ServiceUpdateOptions{
		Version: now.Service.Version, Spec: *spec, EncodedRegistryAuth: auth, QueryRegistry: !keepImage && d.ResolveImage != "never",
	})
	for _, warning := range r.Warnings {
		fmt.Fprintln(d.cli.Err(), warning)
	}
	return err
}
