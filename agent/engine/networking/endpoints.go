package networking

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/localnet"
	"skein/runtime/errkind"
)

// CheckEndpoints checks the requested networks when a container is created.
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
	names := slices.Sorted(maps.Keys(requested))
	if requested[mode] == nil {
		names, requested[mode] = append(names, mode), &network.EndpointSettings{}
	}
	out := map[string]*network.EndpointSettings{}
	for i, name := range names {
		s := requested[name]
		if cluster, settings, err := nw.cfg.Attachments.ResolveEndpoint(name, s); err != nil {
			return nil, err
		} else if cluster != "" {
			out[cluster] = settings
			continue
		}
		l, err := nw.cfg.Local.Find(name)
		if err != nil {
			return nil, errkind.Invalid("%v", err) // not "not found": clients take that for the image's and pull it
		}
		if out[l.Name] != nil && i == len(names)-1 {
			continue // the mode's network was named by its id
		}
		if l.ConfigOnly {
			return nil, errkind.Denied("%s is a configuration only network", l.Name)
		}
		if (l.Driver == "host" || l.Driver == "null") && len(requested) > 1 {
			return nil, errkind.Invalid("container cannot be connected to network %s and others at once", l.Name)
		}
		if out[l.Name], err = l.CheckEndpoint(s); err != nil {
			return nil, err
		}
	}
	return out, nil
}
