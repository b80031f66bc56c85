package localnet

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"

	"skein/overlay"
	"skein/runtime/errkind"
)

// Driver options of a container on a network.
const (
	optEndpointIfname  = "com.docker.network.endpoint.ifname"
	optEndpointSysctls = "com.docker.network.endpoint.sysctls"
)

// CheckEndpoint checks what a client requests of the network for a container, and returns the settings to record.
func (l *Network) CheckEndpoint(s *network.EndpointSettings) (*network.EndpointSettings, error) {
	var errs []string
	predefined := l.Name == DefaultBridge || l.Driver == DriverHost || l.Driver == DriverNull
	c := s.IPAMConfig
	if c != nil && predefined && (c.IPv4Address.IsValid() || c.IPv6Address.IsValid()) {
		errs = append(errs, "user specified IP address is supported on user defined networks only")
	}
	if predefined && len(s.Aliases) > 0 {
		errs = append(errs, "network-scoped alias is supported only for containers in user defined networks")
	}
	if c != nil && !predefined {
		errs = append(errs, l.checkAddresses(c)...)
	}
	if c != nil {
		for _, a := range c.LinkLocalIPs {
			if !a.IsLinkLocalUnicast() {
				errs = append(errs, "invalid link-local IP address: "+a.String())
			}
		}
	}
	if len(s.MacAddress) > 0 && (len(s.MacAddress) != 6 || s.MacAddress[0]&1 != 0) {
		errs = append(errs, "invalid MAC address "+s.MacAddress.String()+": want one of a single Ethernet station")
	}
	if _, err := endpointLinks(s.Links); err != nil {
		errs = append(errs, err.Error())
	}
	if _, err := endpointOptions(s.DriverOpts); err != nil {
		errs = append(errs, err.Error())
	}
	if len(s.Links) > 0 && l.Name == DefaultBridge {
		errs = append(errs, "links on the default bridge network are the container's: use HostConfig.Links (docker run --link)")
	}
	switch len(errs) {
	case 0:
	case 1:
		return nil, errkind.Invalid("invalid endpoint settings:\n%s", errs[0])
	default:
		return nil, errkind.Invalid("invalid endpoint settings:\n* %s", strings.Join(errs, "\n* "))
	}
	return RequestedEndpoint(l.ID, s), nil
}

// RequestedEndpoint returns the part of an endpoint's settings that a client chose.
func RequestedEndpoint(networkID string, s *network.EndpointSettings) *network.EndpointSettings {
	return &network.EndpointSettings{NetworkID: networkID, Aliases: s.Aliases, IPAMConfig: s.IPAMConfig, GwPriority: s.GwPriority, Links: s.Links,
		DriverOpts: s.DriverOpts, MacAddress: s.MacAddress}
}

// checkAddresses refuses addresses that the network cannot have.
func (l *Network) checkAddresses(c *network.EndpointIPAMConfig) []string {
	var errs []string
	for _, a := range []netip.Addr{c.IPv4Address, c.IPv6Address} {
		if a.IsValid() && !slices.ContainsFunc(l.Pools, func(p pool) bool { return p.Subnet.Contains(a) }) {
			errs = append(errs, "no configured subnet or ip-range contain the IP address "+a.String())
		}
	}
	if c.IPv4Address.Is6() {
		errs = append(errs, "invalid IPv4 address: "+c.IPv4Address.String())
	}
	if c.IPv6Address.Is4() {
		errs = append(errs, "invalid IPv6 address: "+c.IPv6Address.String())
	}
	return errs
}

// endpointOptions reads the driver options of a container's endpoint.
func endpointOptions(opts map[string]string) (overlay.BridgeLeg, error) {
	var ep overlay.BridgeLeg
	for _, k := range slices.Sorted(maps.Keys(opts)) {
		switch v := opts[k]; k {
		case optEndpointIfname:
			if err := checkDeviceName(v, 15); err != nil || v == "lo" {
				return ep, errkind.Invalid("invalid interface name %q in %s: not a name for a device of a container", v, k)
			}
			ep.Device = v
		case optEndpointSysctls:
			ep.Sysctls = map[string]string{}
			for _, one := range strings.Split(v, ",") {
				key, value, err := deviceSysctl(one)
				if err != nil {
					return ep, err
				}
				ep.Sysctls[key] = value
			}
		default:
			if strings.HasPrefix(k, "com.docker.") { // other options are for other tools: they are kept and shown, as in Docker
				return ep, errkind.NotBuilt("driver option %s of an endpoint is not supported by this version of skein", k)
			}
		}
	}
	return ep, nil
}

// deviceSysctl turns net.ipv4.conf.IFNAME.log_martians=1 into a path with %s in the device's place.
func deviceSysctl(text string) (key, value string, err error) {
	key, value, ok := strings.Cut(strings.TrimSpace(text), "=")
	f := strings.SplitN(key, ".", 5)
	if !ok || len(f) != 5 || f[0] != "net" || f[1] != "ipv4" && f[1] != "ipv6" && f[1] != "mpls" || f[3] != "IFNAME" && f[3] != "ifname" ||
		strings.ContainsAny(key, "/%") || strings.Contains(key, "..") {
		return "", "", errkind.Invalid("unrecognised network interface sysctl '%s'; represent 'net.X.Y.ethN.Z=V' as 'net.X.Y.IFNAME.Z=V', 'X' must be 'ipv4', 'ipv6' or 'mpls'", text)
	}
	return f[1] + "/" + f[2] + "/%s/" + f[4], value, nil
}

// endpointLinks are names that a container alone has for others of a user-defined network.
func endpointLinks(links []string) ([]overlay.DNSLink, error) {
	var out []overlay.DNSLink
	for _, s := range links {
		target, alias, err := ParseLink(s)
		if err != nil {
			return nil, err
		}
		out = append(out, overlay.DNSLink{Alias: alias, Target: target})
	}
	return out, nil
}

// ParseLink splits "name:alias"; the alias is the name when it is left out. Docker's own way to write it back is "/name:/parent/alias".
func ParseLink(s string) (name, alias string, err error) {
	if s == "" {
		return "", "", errkind.Invalid("empty string specified for links")
	}
	f := strings.Split(s, ":")
	if len(f) > 2 {
		return "", "", errkind.Invalid("bad format for links: %s", s)
	}
	name, alias = strings.TrimPrefix(f[0], "/"), strings.TrimPrefix(f[len(f)-1], "/")
	if len(f) == 2 && strings.HasPrefix(f[0], "/") {
		alias = alias[strings.LastIndex(alias, "/")+1:]
	}
	if name == "" || alias == "" {
		return "", "", errkind.Invalid("bad format for links: %s", s)
	}
	return name, alias, nil
}
