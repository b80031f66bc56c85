package routes

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
	"skein/manager/api/route"
	"skein/manager/api/runflags"
)

const portLabel = route.Label + ".port"

// PortChooser gives routes without a port the one that their service or its image exposes, and warns of images that it cannot read. The
// choice is written as the label skein.routes.port, so managers and nodes of any version agree on it, and a plan shows it.
type PortChooser struct {
	Daemon   client.APIClient
	Auth     string // for the image's registry
	Warnings io.Writer
}

// Set chooses for spec, whose labels it replaces by a copy. before is the service as it is stored; the zero value for a new one.
func (c PortChooser) Set(ctx context.Context, spec *swarm.ServiceSpec, before swarm.ServiceSpec) {
	if !lacksPort(spec) || lacksPort(&before) || spec.TaskTemplate.ContainerSpec == nil { // routes that exist keep their port
		return
	}
	if e := spec.EndpointSpec; e != nil && len(e.Ports) == 1 && e.Ports[0].Protocol != network.UDP { // route.OfSpec takes that one
		return
	}
	ports, port := exposedBySpec(spec), before.Labels[portLabel]
	if len(ports) == 0 && port == "" {
		var err error
		if ports, err = c.exposedByImage(ctx, spec.TaskTemplate.ContainerSpec.Image); err != nil {
			fmt.Fprintf(c.Warnings, "warning: the routes of service %s lead to port %d, because its image's EXPOSE cannot be read; name their port: %s\n",
				printable.Line(spec.Name), route.HTTPPort, printable.Line(strings.TrimPrefix(err.Error(), "Error response from daemon: ")))
		}
	}
	if len(ports) == 1 {
		port = fmt.Sprint(ports[0])
	}
	if port != "" {
		spec.Labels = maps.Clone(spec.Labels)
		spec.Labels[portLabel] = port
	}
}

// lacksPort reports whether a route leads to the default port.
func lacksPort(spec *swarm.ServiceSpec) bool {
	return !slices.EqualFunc(route.LenientOf(spec.Labels), route.LenientOfSpec(spec), func(named, used route.Route) bool { return named.Port == used.Port })
}

// exposedBySpec lists the TCP ports of a Compose file's expose and ports.
func exposedBySpec(spec *swarm.ServiceSpec) []uint16 {
	var cfg container.Config
	_ = runflags.Apply(spec.TaskTemplate.ContainerSpec.Labels[runflags.Label], &cfg, &container.HostConfig{}) // managers refuse wrong ones
	var ports []string
	for p := range cfg.ExposedPorts {
		ports = append(ports, p.String())
	}
	if e := spec.EndpointSpec; e != nil {
		for _, p := range e.Ports {
			ports = append(ports, fmt.Sprintf("%d/%s", p.TargetPort, p.Protocol))
		}
	}
	return tcp(ports)
}

// exposedByImage reads the daemon's copy of an image, or else what its registry says. An image that only another node has is pulled.
func (c PortChooser) exposedByImage(ctx context.Context, image string) ([]uint16, error) {
	if !strings.Contains(image, "@") { // what the nodes will run, and no tag of the daemon moves
		if found, err := c.Daemon.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: c.Auth}); err == nil {
			image += "@" + found.Descriptor.Digest.String()
		}
	}
	found, err := c.Daemon.ImageInspect(ctx, image)
	if errdefs.IsNotFound(err) {
		if ports, known := c.exposedInRegistry(ctx, image); known {
			return ports, nil
		}

		var pull client.ImagePullResponse
		if pull, err = c.Daemon.ImagePull(ctx, image, client.ImagePullOptions{RegistryAuth: c.Auth}); err != nil {
			return nil, err
		}
		defer pull.Close()
		if err := pull.Wait(ctx); err != nil {
			return nil, err
		}
		found, err = c.Daemon.ImageInspect(ctx, image)
	}
	if err != nil || found.Config == nil {
		return nil, err
	}
	return tcp(slices.Collect(maps.Keys(found.Config.ExposedPorts))), nil
}

// exposedInRegistry needs no pull, so it works for deployers and with the cluster's login.
func (c PortChooser) exposedInRegistry(ctx context.Context, image string) (ports []uint16, known bool) {
	if !strings.Contains(image, "@") {
		return nil, false // Its registry has failed a moment ago.
	}
	found, err := c.Daemon.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: c.Auth})
	if err != nil {
		return nil, false
	}
	list, known := found.Descriptor.Annotations[imagecheck.AnnotationPorts]
	return tcp(strings.Fields(list)), known
}

// tcp returns the distinct numbers of those among ports such as "80/tcp".
func tcp(ports []string) (numbers []uint16) {
	for _, text := range ports {
		if p, err := network.ParsePort(strings.TrimSuffix(text, "/")); err == nil && p.Proto() == network.TCP && p.Num() != 0 {
			numbers = append(numbers, p.Num())
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}
