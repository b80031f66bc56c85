package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	dockervolume "github.com/moby/moby/api/types/volume"
	"github.com/moby/moby/client"

	"skein/cmd/cli/remote"
	"skein/manager/api"
)

// host is a daemon on either side.
type host struct {
	client.APIClient
	address string
	info    system.Info
}

// connect reaches a Docker daemon as docker does, also by DOCKER_CERT_PATH.
func connect(ctx context.Context, address string) (*host, error) {
	options := []client.Opt{client.WithHost(address)}
	switch {
	case strings.HasPrefix(address, "ssh://"):
		machine, err := remote.Parse(address)
		if err != nil {
			return nil, err
		}
		options = []client.Opt{client.WithHost("http://docker"), client.WithDialContext(machine.DialDocker)}
	case strings.HasPrefix(address, "tcp://"):
		options = append([]client.Opt{client.WithTLSClientConfigFromEnv()}, options...)
	}
	c, err := client.New(options...)
	if err != nil {
		return nil, fmt.Errorf("%w: name Docker as ssh://USER@HOST, unix:///var/run/docker.sock or tcp://HOST:2376", err)
	}
	return hostOf(ctx, c, address)
}

func hostOf(ctx context.Context, c client.APIClient, address string) (*host, error) {
	r, err := c.Info(ctx, client.InfoOptions{})
	if err != nil {
		return nil, fmt.Errorf("ask the daemon at %s: %w", address, err)
	}
	return &host{c, address, r.Info}, nil
}

// inventory is what the source has.
type inventory struct {
	*host
	hosts    []*host // it, and the other nodes that were named
	nodes    []swarm.Node
	tasks    []swarm.Task
	networks []network.Summary
	configs  map[string]swarm.ConfigSpec // by id
	volumes  map[string]dockervolume.Volume
	stacks   map[string]*stack
	notes    []string
}

func (src *inventory) network(idOrName string) network.Summary {
	for _, n := range src.networks {
		if n.ID == idOrName || n.Name == idOrName {
			return n
		}
	}
	return network.Summary{Network: network.Network{Name: idOrName}}
}

func (src *inventory) stack(name string) *stack {
	if src.stacks[name] == nil {
		src.stacks[name] = newStack(name)
	}
	return src.stacks[name]
}

// readSource only reads.
func readSource(ctx context.Context, hosts []*host) (*inventory, error) {
	src := &inventory{host: hosts[0], hosts: hosts, configs: map[string]swarm.ConfigSpec{}, volumes: map[string]dockervolume.Volume{}, stacks: map[string]*stack{}}
	networks, err1 := src.NetworkList(ctx, client.NetworkListOptions{})
	volumes, err2 := src.VolumeList(ctx, client.VolumeListOptions{})
	src.networks = networks.Items
	for _, v := range volumes.Items {
		src.volumes[v.Name] = v
	}
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if s := src.info.Swarm; s.NodeID != "" && !s.ControlAvailable {
		src.notes = append(src.notes, "This host is a worker of a Swarm, whose services only a manager shows.")
	}
	if err := errors.Join(src.readSwarm(ctx), src.readContainers(ctx)); err != nil {
		return nil, err
	}
	for _, s := range src.stacks {
		for _, v := range s.volumes {
			if err := src.locate(ctx, s, v); err != nil {
				return nil, err
			}
		}
	}
	return src, nil
}

func (src *inventory) readSwarm(ctx context.Context) error {
	if !src.info.Swarm.ControlAvailable {
		return nil
	}
	services, err1 := src.ServiceList(ctx, client.ServiceListOptions{})
	configs, err2 := src.ConfigList(ctx, client.ConfigListOptions{})
	nodes, err3 := src.NodeList(ctx, client.NodeListOptions{})
	tasks, err4 := src.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("desired-state", "running")})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	src.nodes, src.tasks = nodes.Items, tasks.Items
	for _, c := range configs.Items {
		src.configs[c.ID] = c.Spec
	}
	for _, n := range src.nodes {
		for _, key := range slices.Sorted(maps.Keys(n.Spec.Labels)) {
			src.notes = append(src.notes, fmt.Sprintf(`Node %s has the label %s=%s: give it to a new node with "skein node update --label-add".`, n.Description.Hostname, key, n.Spec.Labels[key]))
		}
	}
	slices.SortFunc(services.Items, func(a, b swarm.Service) int { return cmp.Compare(a.Spec.Name, b.Spec.Name) })
	for _, service := range services.Items {
		if service.Spec.Labels[labelHelper] == "" {
			src.stack(cmp.Or(service.Spec.Labels[api.StackLabel], looseStack)).convertService(src, service)
		}
	}
	return nil
}

func (src *inventory) readContainers(ctx context.Context) error {
	list, err := src.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return err
	}
	for _, c := range slices.Backward(list.Items) {
		project := c.Labels[labelProject]
		switch {
		case c.Labels["com.docker.swarm.task.id"] != "", c.Labels[labelHelper] != "", c.Labels["com.docker.compose.oneoff"] == "True":
			continue
		case project == "":
			if c.State == "running" {
				src.notes = append(src.notes, fmt.Sprintf("Container %s is of no Compose project, and is left out.", strings.TrimPrefix(strings.Join(c.Names, " "), "/")))
			}
			continue
		}
		r, err := src.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		image, err := src.ImageInspect(ctx, r.Container.Image)
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		src.stack(project).convertContainer(src, objectOf(r.Raw), objectOf(image.Config))
	}
	return nil
}

// locate finds the one host that has a volume. Where several nodes may have one of that name, it picks none.
func (src *inventory) locate(ctx context.Context, s *stack, v *volume) error {
	var found []*host
	var unseen []string
	runs := func(node string) bool {
		return slices.ContainsFunc(src.tasks, func(t swarm.Task) bool {
			return slices.Contains(v.users, t.ServiceID) && t.NodeID != "" && (node == "" || t.NodeID == node)
		})
	}
	candidates := []*host{src.host}
	if len(v.users) > 0 {
		candidates = nil
		for _, n := range src.nodes {
			switch i := slices.IndexFunc(src.hosts, func(h *host) bool { return h.info.Swarm.NodeID == n.ID }); {
			case runs("") && !runs(n.ID):
			case i < 0:
				unseen = append(unseen, n.Description.Hostname)
			default:
				candidates = append(candidates, src.hosts[i])
			}
		}
	}
	for _, h := range candidates {
		r, err := h.VolumeInspect(ctx, v.from, client.VolumeInspectOptions{})
		switch {
		case errdefs.IsNotFound(err):
		case err != nil:
			return err
		case r.Volume.Driver != "local" || len(r.Volume.Options) > 0:
			s.note("volume "+v.from, "it is not copied: it has a driver or options of its own, which the file needs too")
			return nil
		default:
			found = append(found, h)
		}
	}
	switch {
	case len(unseen) > 0:
		s.note("volume "+v.from, "it is not copied: name the Docker of %s with --node", strings.Join(unseen, " and "))
	case len(found) != 1:
		s.note("volume "+v.from, "it is not copied: %d nodes have a volume of that name", len(found))
	default:
		v.host = found[0]
	}
	return nil
}

// local returns a host that has an image that came from no registry, or nil.
func (src *inventory) local(ctx context.Context, image string) *host {
	for _, h := range src.hosts {
		r, err := h.ImageInspect(ctx, image)
		// With containerd's store each image has a digest, so only a pin by Swarm shows that a registry has it.
		if err == nil && !strings.Contains(image, "@") && (len(r.RepoDigests) == 0 || r.Descriptor != nil) {
			return h
		}
	}
	return nil
}
