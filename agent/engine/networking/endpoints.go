package networking

import (
	"maps"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/localnet"
	"skein/runtime/errkind"
)

// CheckEndpoints checks the requested networks when a container is created. The endpoint on a network that does not exist yet has no
// NetworkID: the start looks for the network again.
func (nw *Service) CheckEndpoints(hc *container.HostConfig, nc *network.NetworkingConfig) (map[string]*network.EndpointSettings, error) {
	mode := string(hc.NetworkMode)
	if mode == "" || mode == "default" {
		mode = localnet.DefaultBridge
		hc.NetworkMode = container.NetworkMode(mode)
	}
	if hc.NetworkMode.IsContainer() {
		if len(hc.PortBindings) > 0 {
			return nil, errkind.Invalid("conflicting options: port publishing and the container type network mode")
		}
		return map[string]*network.EndpointSettings{}, nil
	}
	requested := map[string]*network.EndpointSettings{}
	if nc != nil {
		for name, s := range nc.EndpointsConfig {
			if s == nil {
				s = &network.EndpointSettings{}
			}
			if name == "default" {
				name = mode
			}
			requested[name] = s
		}
	}
	// Clients that name their networks leave the mode at its default, and the default bridge would undo an internal network.
	if requested[mode] == nil && (len(requested) == 0 || hc.NetworkMode.IsHost() || hc.NetworkMode.IsNone()) {
		requested[mode] = &network.EndpointSettings{}
	}
	out := map[string]*network.EndpointSettings{}
	for _, name := range slices.Sorted(maps.Keys(requested)) {
		found, s, err := nw.resolveEndpoint(name, requested[name])
		switch {
		case cerrdefs.IsNotFound(err):
			out[name] = localnet.RequestedEndpoint("", requested[name])
		case err != nil:
			return nil, err
		default:
			out[found] = s
		}
	}
	for _, name := range []string{network.NetworkHost, network.NetworkNone} {
		if out[name] != nil && len(out) > 1 {
			return nil, errkind.Invalid("container cannot be connected to network %s and others at once", name)
		}
	}
	return out, nil
}

// resolveEndpoint finds a network of the cluster or the node, checks the settings against it, and returns its name.
func (nw *Service) resolveEndpoint(ref string, s *network.EndpointSettings) (string, *network.EndpointSettings, error) {
	if name, settings, err := nw.cfg.Attachments.ResolveEndpoint(ref, s); err != nil || name != "" {
		return name, settings, err
	}
	l, err := nw.cfg.Local.Find(ref)
	if err != nil {
		return "", nil, err
	}
	if l.ConfigOnly {
		return "", nil, errkind.Denied("%s is a configuration only network", l.Name)
	}
	s, err = l.CheckEndpoint(s)
	return l.Name, s, err
}

// resolvePending returns the endpoints with the networks that did not exist when the container was created.
func (nw *Service) resolvePending(nets map[string]*network.EndpointSettings) (map[string]*network.EndpointSettings, error) {
	out := maps.Clone(nets)
	for ref, s := range nets {
		if s.NetworkID != "" {
			continue
		}
		name, s, err := nw.resolveEndpoint(ref, s)
		if err != nil {
			return nil, err
		}
		delete(out, ref)
		out[name] = s
	}
	return out, nil
}
