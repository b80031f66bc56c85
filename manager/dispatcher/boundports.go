package dispatcher

import (
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/hostaddr"
	"skein/manager/store"
)

// servicePorts splits a service's ports into those that answer on all addresses, and the others.
func servicePorts(svc *store.Service) (open []*api.PortConfig, bound []*api.BoundPort) {
	for i, p := range svc.Ports {
		if addrs := hostaddr.At(svc.Spec, i); addrs != nil {
			bound = append(bound, &api.BoundPort{Port: p, Addrs: addrs})
		} else {
			open = append(open, p)
		}
	}
	return open, bound
}

// hostPorts is servicePorts for a task's ports in mode host. They close with its service, whose labels have their addresses.
func hostPorts(svc *store.Service, t *store.Task) (open []*api.PortConfig, bound []*api.BoundPort) {
	if svc == nil {
		return nil, nil
	}
	for _, p := range t.HostPorts {
		asked := swarm.PortConfig{Protocol: network.IPProtocol(p.Protocol), PublishedPort: p.Published, TargetPort: p.Target}
		if addrs := hostaddr.OfTask(svc.Revs, asked); addrs != nil {
			bound = append(bound, &api.BoundPort{Port: p, Addrs: addrs})
		} else {
			open = append(open, p)
		}
	}
	return open, bound
}
