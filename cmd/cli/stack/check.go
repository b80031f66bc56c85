package stack

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/cli/cli/version"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/runflags"
	"skein/manager/control"
)

// cluster is what a stack is checked against.
type cluster struct {
	client.APIClient
	services          []swarm.Service
	runFlags, managed bool // see Options
	// sameRules: the managers' rules are those that are linked into this program. Those of another version may differ.
	sameRules bool
}

func inspectCluster(ctx context.Context, c client.APIClient, o Options) (*cluster, error) {
	server, err := c.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return nil, err
	}
	same := slices.ContainsFunc(server.Components, func(c system.ComponentVersion) bool { return c.Name == "Skein" && c.Version == version.Version })
	list, err := c.ServiceList(ctx, client.ServiceListOptions{})
	return &cluster{c, list.Items, o.RunFlags, o.Managed, same}, err
}

// deployed returns the services of a stack by name.
func (c *cluster) deployed(stack string) map[string]swarm.Service {
	services := map[string]swarm.Service{}
	for _, s := range c.services {
		if s.Spec.Labels[convert.LabelNamespace] == stack {
			services[s.Spec.Name] = s
		}
	}
	return services
}

// check returns all that would stop the deploy half way, as far as a client can know.
func (c *cluster) check(ctx context.Context, s *Stack) error {
	if c.managed {
		c.makeJobs(s)
	} else {
		s.withoutManagers()
	}
	c.checkServices(s)
	c.checkPorts(s)
	for key, n := range s.Networks {
		if err := c.checkNetwork(ctx, n); err != nil {
			s.refuse(err.Error(), "networks", key)
		}
	}
	for _, kind := range dataKinds(c, s) {
		for key, d := range kind.wanted {
			if d.External && !s.uses(d.Name) {
				continue
			}
			if err := kind.check(ctx, d, c.managed); err != nil {
				s.refuse(err.Error(), kind.name+"s", key)
			}
		}
	}
	if len(s.Refused) > 0 {
		return errors.New(strings.TrimSpace(stackfile.Format(s.Refused)))
	}
	return nil
}

func (c *cluster) checkNetwork(ctx context.Context, n Network) error {
	if !n.External && c.sameRules {
		return control.CheckNetwork(new(n.request()))
	}
	if !n.External || !container.NetworkMode(n.Name).IsUserDefined() {
		return nil
	}
	have, err := c.NetworkInspect(ctx, n.Name, client.NetworkInspectOptions{})
	if errdefs.IsNotFound(err) || err == nil && have.Network.Scope != "swarm" {
		return fmt.Errorf("network %q is declared as external, but could not be found in the cluster: create it with \"skein network create -d overlay\"", n.Name)
	}
	return err
}

func (c *cluster) checkServices(s *Stack) {
	for key, spec := range s.Services {
		if c.sameRules {
			if err := control.CheckService(clone(spec)); err != nil {
				s.Refused = append(s.Refused, s.refusal(key, err))
			}
		}
		if flags := spec.TaskTemplate.ContainerSpec.Labels[runflags.Label]; flags != "" && !c.runFlags && spec.Labels[readerLabel] != "" {
			s.refuse(fmt.Sprintf("%s needs feature level %d: %s", flags, api.LevelTasks, api.LevelAdvice), "services", key)
		}
		for _, other := range c.services {
			switch {
			case other.Spec.Name != spec.Name:
			case other.Spec.Labels[convert.LabelNamespace] != s.Name:
				s.refuse("there is a service "+spec.Name+" outside the stack: remove it, or choose another name", "services", key)
			case spec.Labels[project.LabelHook] != "": // managers give it its mode
			case serviceMode(other.Spec.Mode) != serviceMode(spec.Mode):
				s.refuse("service "+spec.Name+" is "+serviceMode(other.Spec.Mode)+" and cannot change its mode: remove it first", "services", key, "deploy", "mode")
			}
		}
	}
}

// clone copies a spec for the managers' rules, which fill in defaults and want ids that secrets and configs do not have yet.
func clone(spec *swarm.ServiceSpec) (to *swarm.ServiceSpec) {
	text, err := json.Marshal(spec)
	if err != nil || json.Unmarshal(text, &to) != nil {
		return spec // the deploy reports it
	}
	setIDs(to.TaskTemplate.ContainerSpec, func(_, _ string) string { return api.NewID() })
	return to
}

func (c *cluster) checkPorts(s *Stack) {
	publisher := map[string]string{}
	for _, other := range c.services {
		if other.Spec.Labels[convert.LabelNamespace] != s.Name { // the stack's own may give their ports up
			for _, port := range ingressPorts(other.Endpoint.Ports) {
				publisher[port] = other.Spec.Name
			}
		}
	}
	for key, spec := range sorted(s.Services) {
		for _, port := range ingressPorts(spec.EndpointSpec.Ports) {
			if other, taken := publisher[port]; taken {
				s.refuse("port "+port+" is published by service "+other+": choose another", "services", key, "ports")
			}
			publisher[port] = spec.Name
		}
	}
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
