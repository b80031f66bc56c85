package stack

import (
	"maps"
	"strconv"
	"strings"

	"github.com/moby/moby/client"
)

// dropBridgeOptions takes the options of a bridge from a network that becomes an overlay. Those that keep somebody out are refused
// instead, since the overlay would let them in.
func (s *Stack) dropBridgeOptions(key string, o *client.NetworkCreateOptions) {
	written := o.Options
	o.Options = maps.Clone(written)
	for name, value := range sorted(written) {
		at := []string{"networks", key, "driver_opts", name}
		on, _ := strconv.ParseBool(value) // Anything else is off.
		switch option := strings.TrimPrefix(name, "com.docker.network."); {
		case option == "enable_ipv6":
			if on && o.EnableIPv6 == nil {
				o.EnableIPv6 = &on
			}
		case option == "bridge.host_binding_ipv4" && value != "0.0.0.0":
			s.refuse("the network is an overlay, whose ports would be public: write the address before each port instead", at...)
		case option == "bridge.enable_icc" && !on:
			s.refuse("the network is an overlay, whose tasks all reach each other: give the services separate networks instead", at...)
		case option == "bridge.enable_ip_masquerade" && !on && !o.Internal:
			s.refuse(`the network is an overlay, whose tasks would reach the internet: set "internal: true" instead`, at...)
		case strings.HasPrefix(option, "bridge.") || option == "container_iface_prefix":
			s.ignoreHarmless("driver_opts of a bridge", "it is an option of a bridge; the network is an overlay", at...)
		default:
			continue
		}
		delete(o.Options, name)
	}
}
