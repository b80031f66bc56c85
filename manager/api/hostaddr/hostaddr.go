// Package hostaddr has the host addresses of published ports. Docker's PortConfig has none, so each such port has a label of its service:
//
//	skein.ports.8080:80/tcp=127.0.0.1,::1
//
// The name repeats the port of the spec, with 0 where the cluster chooses the published one. A port without a label answers on all addresses.
// So does one whose label is Public.
package hostaddr

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knownport"
	"skein/manager/api/setting"
)

// Label is the group of labels.
const Label = "skein.ports"

// Public is the value that marks a port as public on purpose, although package knownport calls it private.
const Public = "0.0.0.0"

// Loopback is the value that a deploy gives such a port by default.
const Loopback = "127.0.0.1"

// maxAddrs bounds the addresses of one port: every node gets them.
const maxAddrs = 16

// Key is the name of a port's label.
func Key(p swarm.PortConfig) string {
	return fmt.Sprintf("%s.%d:%d/%s", Label, p.PublishedPort, p.TargetPort, cmp.Or(p.Protocol, network.TCP))
}

// InFile spells a TCP port with an address as a Compose file does. One without a published number has two colons.
func InFile(address string, p swarm.PortConfig) string {
	if p.PublishedPort == 0 {
		return fmt.Sprintf("%s::%d", address, p.TargetPort)
	}
	return fmt.Sprintf("%s:%d:%d", address, p.PublishedPort, p.TargetPort)
}

// Keys lists the labels of the group in order.
func Keys(labels map[string]string) (keys []string) {
	for key := range labels {
		if strings.HasPrefix(key+".", Label+".") {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Of returns the addresses of a port of a spec, nil for all.
func Of(labels map[string]string, p swarm.PortConfig) []string {
	if len(labels) == 0 {
		return nil
	}
	if value, ok := labels[Key(p)]; ok && value != Public {
		return strings.Split(value, ",")
	}
	return nil
}

// At is Of for the port with an index in the spec. A service's allocated ports have the same order.
func At(spec *swarm.ServiceSpec, i int) []string {
	if ports := portsOf(spec); i < len(ports) {
		return Of(spec.Labels, ports[i])
	}
	return nil
}

// OfTask is Of for a task's port in mode host. The newest revision that has the port decides: a label changes without new tasks, and a
// task outlives a port that was taken back.
func OfTask(revisions map[uint64]*swarm.ServiceSpec, p swarm.PortConfig) []string {
	for _, n := range slices.Backward(slices.Sorted(maps.Keys(revisions))) {
		if spec := revisions[n]; Publishes(spec, Key(p)) {
			return Of(spec.Labels, p)
		}
	}
	return nil
}

// Open returns those of a service's allocated ports that answer on all addresses.
func Open(spec *swarm.ServiceSpec, allocated []swarm.PortConfig) (open []swarm.PortConfig) {
	for i, p := range allocated {
		if At(spec, i) == nil {
			open = append(open, p)
		}
	}
	return open
}

// Parse reads an address as people write it before a port. "" and the unspecified addresses give the zero Addr, which means all.
func Parse(text string) (netip.Addr, error) {
	if text == "" {
		return netip.Addr{}, nil
	}
	a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	if a = a.Unmap(); err != nil || a.Zone() != "" || a.IsMulticast() {
		return netip.Addr{}, fmt.Errorf("%.100q is no address of a node: want one such as 127.0.0.1 or ::1", text)
	}
	if a.IsUnspecified() {
		return netip.Addr{}, nil
	}
	return a, nil
}

// Set writes addresses, by Key, to the labels of a spec that has its ports. A port with the zero Addr among them answers on all. It gets no
// label, unless it is private: then it gets the value Public.
func Set(spec *swarm.ServiceSpec, addrs map[string][]netip.Addr) {
	labels, private := spec.Labels, knownport.PrivateOf(spec)
	for key, list := range addrs {
		if slices.Contains(list, netip.Addr{}) {
			delete(labels, key)
			if slices.ContainsFunc(private, func(p knownport.Private) bool { return Key(p.PortConfig) == key }) {
				labels[key] = Public
			}
			continue
		}

		var texts []string
		for _, a := range slices.Compact(slices.SortedFunc(slices.Values(list), netip.Addr.Compare)) {
			texts = append(texts, a.String())
		}
		labels[key] = strings.Join(texts, ",")
	}
}

// Check refuses labels of the group whose values are no lists of addresses.
func Check(labels map[string]string) error {
	for _, key := range Keys(labels) {
		if labels[key] == Public {
			continue
		}

		list := strings.Split(labels[key], ",")
		if len(list) > maxAddrs {
			return setting.Errorf(key, "it has %d addresses, at most %d are possible", len(list), maxAddrs)
		}
		for _, text := range list {
			if a, _ := Parse(text); !a.IsValid() || a.String() != text {
				return setting.BadValue(key, labels[key], errors.New("want addresses such as 127.0.0.1,::1 in their shortest form, or only 0.0.0.0 for all addresses"))
			}
		}
	}
	return nil
}

// Undecided returns the private ports of a spec, which may be nil, that have no label. They are public, and nobody has said that they should be.
func Undecided(spec *swarm.ServiceSpec) []knownport.Private {
	return slices.DeleteFunc(knownport.PrivateOf(spec), func(p knownport.Private) bool { return spec.Labels[Key(p.PortConfig)] != "" })
}

// Unused lists the labels that name no port of the spec. Managers refuse them: a slip in a name would leave its port open.
func Unused(spec *swarm.ServiceSpec) []string {
	return slices.DeleteFunc(Keys(spec.Labels), func(key string) bool { return Publishes(spec, key) })
}

// Publishes reports whether a spec has the port with a Key.
func Publishes(spec *swarm.ServiceSpec, key string) bool {
	return slices.ContainsFunc(portsOf(spec), func(p swarm.PortConfig) bool { return Key(p) == key })
}

func portsOf(spec *swarm.ServiceSpec) []swarm.PortConfig {
	if spec.EndpointSpec == nil {
		return nil
	}
	return spec.EndpointSpec.Ports
}
