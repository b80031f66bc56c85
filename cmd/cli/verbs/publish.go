package verbs

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts/swarmopts"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/hostaddr"
)

// AddAddresses lets the flags for ports of "service create" and "service update" take a host address.
func AddAddresses(create, update *cobra.Command, docker *command.DockerCli) {
	extendPublish(create, docker, "publish")
	extendPublish(update, docker, "publish-add", "publish-rm")
}

// extendPublish wraps flags while they are parsed; Docker's command wants its own type back. The first flag is the one that adds ports.
func extendPublish(cmd *cobra.Command, docker *command.DockerCli, names ...string) {
	var values []*portFlag
	for _, name := range names {
		f := cmd.Flags().Lookup(name)
		value := &portFlag{PortOpt: f.Value.(*swarmopts.PortOpt), addrs: map[string][]netip.Addr{}}
		f.Value, values = value, append(values, value)
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for i, name := range names {
			cmd.Flags().Lookup(name).Value = values[i].PortOpt
		}
		if slices.ContainsFunc(names, cmd.Flags().Changed) {
			extended := publisher{APIClient: docker.Client(), added: values[0]}
			if err := command.WithAPIClient(extended)(docker); err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
}

// portFlag is Docker's value of a flag for ports, with their host addresses.
type portFlag struct {
	*swarmopts.PortOpt
	addrs map[string][]netip.Addr // by hostaddr.Key, of the ports that name one
}

// Set implements pflag.Value.
func (f *portFlag) Set(value string) error {
	address, rest := cutAddress(value)
	a, err := hostaddr.Parse(address)
	if err != nil {
		return err
	}
	var parsed swarmopts.PortOpt
	if err := parsed.Set(rest); err != nil {
		return err
	}
	for _, p := range parsed.Value() {
		if key := hostaddr.Key(p); address != "" {
			f.addrs[key] = append(f.addrs[key], a)
		}
	}
	return f.PortOpt.Set(rest)
}

// cutAddress takes the address out of ADDRESS:[PUBLISHED]:TARGET, or the field host_ip out of the long form.
func cutAddress(value string) (address, rest string) {
	if strings.Contains(value, "=") {
		fields := strings.Split(value, ",")
		for i, field := range fields {
			if address, ok := strings.CutPrefix(field, "host_ip="); ok {
				return address, strings.Join(slices.Delete(fields, i, i+1), ",")
			}
		}
		return "", value
	}
	parts := strings.Split(value, ":")
	if n := len(parts) - 2; n > 0 {
		return strings.Join(parts[:n], ":"), strings.TrimPrefix(strings.Join(parts[n:], ":"), ":")
	}
	return "", value
}

// apply gives a spec the labels for its ports, and drops those of the ports before that it has no more. A port that is published again
// without an address keeps those that it had: only 0.0.0.0 opens it.
func (f *portFlag) apply(spec *swarm.ServiceSpec, before []swarm.PortConfig) {
	if spec.EndpointSpec == nil {
		return
	}
	labels := map[string]string{}
	maps.Copy(labels, spec.Labels)
	unused := hostaddr.Unused(spec)
	for _, old := range before {
		key := hostaddr.Key(old)
		if !slices.Contains(unused, key) {
			continue
		}
		for _, p := range f.Value() {
			if p.Protocol == old.Protocol && (p.PublishedPort == old.PublishedPort || p.TargetPort == old.TargetPort) {
				labels[hostaddr.Key(p)] = spec.Labels[key]
			}
		}
		delete(labels, key)
	}
	spec.Labels = labels
	hostaddr.Set(spec, f.addrs)
	var ports []swarm.PortConfig
	for _, p := range spec.EndpointSpec.Ports {
		if f.addrs[hostaddr.Key(p)] == nil || !slices.Contains(ports, p) { // it is named once for each address
			ports = append(ports, p)
		}
	}
	spec.EndpointSpec.Ports = ports
}

// publisher changes the spec that Docker's command sends.
type publisher struct {
	client.APIClient
	added *portFlag
}

// ServiceCreate implements client.APIClient.
func (c publisher) ServiceCreate(ctx context.Context, o client.ServiceCreateOptions) (client.ServiceCreateResult, error) {
	c.added.apply(&o.Spec, nil)
	return c.APIClient.ServiceCreate(ctx, o)
}

// ServiceUpdate implements client.APIClient.
func (c publisher) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	old, err := c.ServiceInspect(ctx, id, client.ServiceInspectOptions{})
	if err != nil {
		return client.ServiceUpdateResult{}, err
	}
	c.added.apply(&o.Spec, old.Service.Endpoint.Spec.Ports)
	return c.APIClient.ServiceUpdate(ctx, id, o)
}
