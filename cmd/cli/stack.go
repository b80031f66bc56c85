package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/cli/cli/compose/loader"
	compose "github.com/docker/cli/cli/compose/types"
	"github.com/docker/cli/cli/version"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/stackfile"
	"skein/manager/control"
)

// checkStackFirst has stack deploy list what it ignores, and change nothing if a part of the stack would be refused.
func checkStackFirst(c *cobra.Command, docker *command.DockerCli) {
	deploy := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		names, _ := cmd.Flags().GetStringSlice("compose-file")
		if len(names) == 0 || slices.ContainsFunc(names, readableOnce) {
			return deploy(cmd, args)
		}
		source, err := readStack(docker, names)
		if err != nil {
			return err
		}
		for _, f := range source.files {
			fmt.Fprint(docker.Err(), stackfile.Format(f.Ignored()))
		}
		refused, err := source.check(cmd.Context(), docker.Client(), convert.NewNamespace(args[0]))
		if len(refused) > 0 {
			return fmt.Errorf("%sstack %s was not deployed: nothing was changed", stackfile.Format(refused), args[0])
		}
		if err != nil {
			return err
		}
		return deploy(cmd, args)
	}
}

// readableOnce reports whether a file is a pipe, as of "-c <(envsubst <stack.yml)": the deploy would find it empty after a check.
func readableOnce(name string) bool {
	st, err := os.Stat(name)
	return err == nil && !st.Mode().IsRegular()
}

func (s stackSource) check(ctx context.Context, api client.APIClient, ns convert.Namespace) ([]stackfile.Note, error) {
	config, err := loader.Load(s.details)
	if err != nil {
		return s.unloadable(), err
	}
	// The managers' rules are linked into this program. Those of another version may differ.
	server, err := api.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil || !slices.ContainsFunc(server.Components, func(c system.ComponentVersion) bool { return c.Name == "Skein" && c.Version == version.Version }) {
		return nil, err
	}
	deployed, err := api.ServiceList(ctx, client.ServiceListOptions{})
	if err != nil {
		return nil, err
	}
	return append(s.checkNetworks(ns, config), s.checkServices(ns, config, deployed.Items)...), nil
}

func (s stackSource) checkNetworks(ns convert.Namespace, config *compose.Config) (notes []stackfile.Note) {
	for key := range config.Networks {
		if !slices.ContainsFunc(config.Services, func(service compose.ServiceConfig) bool {
			_, uses := service.Networks[key]
			return uses || key == "default" && len(service.Networks) == 0
		}) {
			continue
		}
		created, _ := convert.Networks(ns, config.Networks, map[string]struct{}{key: {}})
		for name, o := range created {
			req := network.CreateRequest{Name: name, Driver: o.Driver, IPAM: o.IPAM, Internal: o.Internal, Attachable: o.Attachable, Options: o.Options, Labels: o.Labels}
			if err := control.CheckNetwork(&req); err != nil {
				notes = append(notes, stackfile.At(s.files, err.Error(), "networks", key))
			}
		}
	}
	return notes
}

func (s stackSource) checkServices(ns convert.Namespace, config *compose.Config, deployed []swarm.Service) (notes []stackfile.Note) {
	publisher, modes := map[string]string{}, map[string]string{}
	for _, other := range deployed {
		modes[other.Spec.Name] = serviceMode(other.Spec.Mode)
		if other.Spec.Labels[convert.LabelNamespace] != ns.Name() { // the stack's own may give their ports up
			for _, port := range ingressPorts(other.Endpoint.Ports) {
				publisher[port] = other.Spec.Name
			}
		}
	}
	slices.SortFunc(config.Services, func(a, b compose.ServiceConfig) int { return strings.Compare(a.Name, b.Name) })
	for _, service := range config.Services {
		spec, err := convert.Service(ns, service, config.Networks, config.Volumes, nil, nil) // the deploy resolves secrets before any service
		if err == nil {
			err = control.CheckService(&spec)
		}
		if err != nil {
			notes = append(notes, stackfile.Refusal(s.files, service.Name, err))
			continue
		}
		if mode, ok := modes[spec.Name]; ok && mode != serviceMode(spec.Mode) {
			notes = append(notes, stackfile.At(s.files, "service "+spec.Name+" is "+mode+" and cannot change its mode: remove it first", "services", service.Name, "deploy", "mode"))
		}
		for _, port := range ingressPorts(spec.EndpointSpec.Ports) {
			if other, taken := publisher[port]; taken {
				notes = append(notes, stackfile.At(s.files, "port "+port+" is published by service "+other+": choose another", "services", service.Name, "ports"))
			}
			publisher[port] = spec.Name
		}
	}
	return notes
}

func ingressPorts(ports []swarm.PortConfig) (names []string) {
	for _, p := range ports {
		if p.PublishedPort != 0 && p.PublishMode != swarm.PortConfigPublishModeHost {
			names = append(names, fmt.Sprintf("%d/%s", p.PublishedPort, cmp.Or(p.Protocol, network.TCP)))
		}
	}
	return names
}

func serviceMode(m swarm.ServiceMode) string {
	switch {
	case m.Global != nil:
		return "global"
	case m.GlobalJob != nil:
		return "global-job"
	case m.ReplicatedJob != nil:
		return "replicated-job"
	}
	return "replicated"
}
