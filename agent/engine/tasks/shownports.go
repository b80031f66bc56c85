package tasks

import (
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/overlay"
)

// shownPorts are the ports that the task's container lists. Those with host addresses are left out: the addresses change while it runs.
func (t *controller) shownPorts() []overlay.HostPort {
	var labels map[string]string
	_ = json.Unmarshal(t.a.ServiceLabelsJson, &labels) // none then
	return slices.DeleteFunc(t.hostPorts(), func(p overlay.HostPort) bool {
		chosen := swarm.PortConfig{Protocol: network.IPProtocol(p.Protocol), TargetPort: uint32(p.Target)}
		fixed := chosen
		fixed.PublishedPort = uint32(p.Published)
		return hostaddr.Of(labels, fixed) != nil || hostaddr.Of(labels, chosen) != nil
	})
}
