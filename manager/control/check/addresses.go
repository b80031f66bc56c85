package check

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// checkAddresses refuses host addresses of ports that would not keep clients out.
func checkAddresses(spec *swarm.ServiceSpec) error {
	if spec == nil {
		return nil
	}
	if keys := hostaddr.Unused(spec); len(keys) > 0 {
		return errkind.Invalid("service %s: label %.100q names no published port: want %s.PUBLISHED:TARGET/PROTOCOL, or remove the label with its port",
			spec.Name, keys[0], hostaddr.Label)
	}
	return nil
}

// AddressWarnings says where the ports with host addresses of a spec, which may be nil, will not answer.
func AddressWarnings(tx store.ReadTx, spec *swarm.ServiceSpec) (warnings []string) {
	if spec == nil {
		return nil
	}
	var addrs []string
	for _, key := range hostaddr.Keys(spec.Labels) {
		if value := spec.Labels[key]; value != hostaddr.Public {
			addrs = append(addrs, strings.Split(value, ",")...)
		}
	}
	if addrs == nil {
		return nil
	}
	nodes := tx.Nodes()
	slices.Sort(addrs)
	for _, text := range slices.Compact(addrs) {
		has := func(n *store.Node) bool { return n.UnderlayAddr == text || slices.Contains(n.Addrs, text) }
		if a, _ := netip.ParseAddr(text); !a.IsLoopback() && !slices.ContainsFunc(nodes, has) {
			warnings = append(warnings, fmt.Sprintf("service %s: no node has reported the address %s: its ports answer there only on a node that has it", spec.Name, text))
		}
	}
	return warnings
}
