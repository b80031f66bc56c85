package stack

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/oneoff"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
)

// cluster is what a stack is checked against.
type cluster struct {
	client.APIClient
	services    []swarm.Service
	refusals    func(project.Check) (project.Refusals, error)
	lookUpAhead func(Lookups) // may be nil
}

func inspectCluster(ctx context.Context, c client.APIClient, o Options) (*cluster, error) {
	list, err := c.ServiceList(ctx, client.ServiceListOptions{})
	return &cluster{c, list.Items, o.Check, o.LookUpAhead}, err
}

// deployed returns the services of a stack by name. One that only has a placeholder is not deployed yet.
func (c *cluster) deployed(stack string) map[string]swarm.Service {
	services := c.stored(stack)
	maps.DeleteFunc(services, func(_ string, s swarm.Service) bool { return placeholder.Is(&s.Spec) })
	return services
}

// stored returns the services and placeholders of a stack by name.
func (c *cluster) stored(stack string) map[string]swarm.Service {
	services := map[string]swarm.Service{}
	for _, s := range c.services {
		if s.Spec.Labels[convert.LabelNamespace] == stack && !oneoff.Is(&s.Spec) {
			services[s.Spec.Name] = s
		}
	}
	return services
}

// check returns all that would stop the deploy half way, as far as a client can know.
func (c *cluster) check(ctx context.Context, s *Stack) error {
	s.reviewLabels()
	c.makeJobs(s)
	if err := c.askManagers(s); err != nil {
		return unanswered{err}
	}
	c.checkServices(s)
	c.checkHostPorts(s)
	portAdvice := c.checkPorts(s)
	for key, n := range s.Networks {
		err := c.checkNetwork(ctx, n)
		if isOutage(err) {
			return unanswered{err}
		}
		if err != nil {
			s.refuse(err.Error(), "networks", key)
		}
	}

	if c.lookUpAhead != nil {
		c.lookUpAhead(s.dataLookups())
	}
	for _, kind := range dataKinds(c, s) {
		for key, d := range kind.wanted {
			if d.External && !s.uses(d.Name) {
				continue
			}
			err := kind.check(ctx, d)
			if isOutage(err) {
				return unanswered{err}
			}
			if err != nil {
				s.refuse(err.Error(), kind.name+"s", key)
			}
		}
	}
	if len(s.Refused) > 0 {
		return errors.New(strings.TrimSpace(stackfile.Format(s.Refused)) + portAdvice)
	}
	return nil
}

// unanswered is a check that did not come to an end. It says nothing of the files.
type unanswered struct{ error }

func isOutage(err error) bool { return errdefs.IsUnavailable(err) || client.IsErrConnectionFailed(err) }

// checkBatch bounds the specs of one request, in bytes. A stack may be larger than any request.
const checkBatch = 128 << 10

// askManagers adds what the managers would refuse of each service and network.
func (c *cluster) askManagers(s *Stack) error {
	batch := project.Check{Services: map[string]*swarm.ServiceSpec{}, Networks: map[string]*network.CreateRequest{}}
	for key, n := range s.Networks {
		if !n.External {
			batch.Networks[key] = new(n.request())
		}
	}
	batches, size := []project.Check{batch}, 0
	for key, spec := range sorted(s.Services) {
		text, err := json.Marshal(spec)
		if err != nil {
			return err
		}
		size += len(text)
		if size > checkBatch {
			batch, size = project.Check{Services: map[string]*swarm.ServiceSpec{}}, len(text)
			batches = append(batches, batch)
		}
		batch.Services[key] = spec
	}
	for _, batch := range batches {
		refused, err := c.refusals(batch)
		if err != nil {
			return err
		}
		for key, why := range refused.Services {
			s.Refused = append(s.Refused, s.refusal(key, why, refused.Labels[key]))
		}
		for key, why := range refused.Networks {
			s.refuse(why, "networks", key)
		}
	}
	return nil
}

func (c *cluster) checkNetwork(ctx context.Context, n Network) error {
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

// checkPorts refuses the ports that are taken. For 80 and 443 it returns advice, which follows all refusals.
func (c *cluster) checkPorts(s *Stack) (advice string) {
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
				if port == "80/tcp" || port == "443/tcp" {
					advice = c.adviseRoutes(s)
				}
			}
			publisher[port] = spec.Name
		}
	}
	return advice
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
