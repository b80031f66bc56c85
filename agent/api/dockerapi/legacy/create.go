package legacy

import (
	"bytes"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/runtime/errkind"
)

// CreateRequest is a request for a container in any API version.
type CreateRequest struct {
	container.CreateRequest
	// MacAddress belongs to an endpoint since API 1.44. SDKs send it here at every version.
	MacAddress network.HardwareAddr
}

// Current returns the request in the newest form, with a HostConfig and a NetworkingConfig.
func (r CreateRequest) Current() (container.CreateRequest, error) {
	req := r.CreateRequest
	if req.HostConfig == nil {
		req.HostConfig = &container.HostConfig{}
	}
	if req.NetworkingConfig == nil {
		req.NetworkingConfig = &network.NetworkingConfig{}
	}
	if req.Config != nil && req.NetworkDisabled { // older than network modes, and stronger
		req.HostConfig.NetworkMode, req.NetworkingConfig.EndpointsConfig = network.NetworkNone, nil
		return req, nil
	}
	if len(r.MacAddress) == 0 {
		return req, nil
	}
	mode := req.HostConfig.NetworkMode
	if mode.IsHost() || mode.IsContainer() || mode.IsNone() {
		return req, errkind.Invalid("conflicting options: mac-address and the network mode")
	}
	ep := mainEndpoint(string(mode), req.NetworkingConfig)
	if len(ep.MacAddress) > 0 && !bytes.Equal(ep.MacAddress, r.MacAddress) {
		return req, errkind.Invalid("the container-wide MAC address must match the endpoint-specific MAC address for the main network, or be left empty")
	}
	ep.MacAddress = r.MacAddress
	return req, nil
}

// mainEndpoint finds or adds the settings for the network that the mode names.
func mainEndpoint(mode string, nc *network.NetworkingConfig) *network.EndpointSettings {
	if mode == "" || mode == network.NetworkDefault {
		mode = network.NetworkBridge
	}
	for name := range nc.EndpointsConfig {
		if name == network.NetworkDefault || len(nc.EndpointsConfig) == 1 { // the one may have the network's id, the other its name
			mode = name
		}
	}
	if nc.EndpointsConfig == nil {
		nc.EndpointsConfig = map[string]*network.EndpointSettings{}
	}
	if nc.EndpointsConfig[mode] == nil {
		nc.EndpointsConfig[mode] = &network.EndpointSettings{}
	}
	return nc.EndpointsConfig[mode]
}
