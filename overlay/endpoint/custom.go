package endpoint

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// aliasPrefix marks a container's devices on single-host networks. Users choose their names and MAC addresses, so only the alias
// identifies them.
const aliasPrefix = "skein leg "

// Custom is what users choose about a device on a single-host network.
type Custom struct {
	NetworkID    string
	Device       string            // name in the container; empty: the next free one
	DevicePrefix string            // of the next free name; empty: eth
	Sysctls      map[string]string // %s in a key is the device
	IPv6         bool              // turn IPv6 on before the device comes up
}

func (c *Custom) alias() string { return aliasPrefix + ident.Tag(c.NetworkID) }

// surplusCustom reports whether a device is an endpoint on a single-host network that specs does not list.
func surplusCustom(l link.Link, specs []Spec) bool {
	if !strings.HasPrefix(l.Alias, aliasPrefix) {
		return false
	}
	for _, s := range specs {
		if s.Custom != nil && s.Custom.alias() == l.Alias {
			return false
		}
	}
	return true
}

// innerName chooses the name of a new device in the container.
func (s Spec) innerName(links map[string]link.Link) (string, error) {
	switch {
	case s.Custom == nil:
		return freeName(links, "eth"), nil
	case s.Custom.Device != "":
		if _, taken := links[s.Custom.Device]; taken {
			return "", fmt.Errorf("the container has a device %s already: choose another name", s.Custom.Device)
		}
		return s.Custom.Device, nil
	}
	return freeName(links, cmp.Or(s.Custom.DevicePrefix, "eth")), nil
}

func freeName(links map[string]link.Link, prefix string) string {
	for i := 0; ; i++ {
		name := prefix + strconv.Itoa(i)
		if _, taken := links[name]; !taken {
			return name
		}
	}
}

// prepare sets the alias and the kernel settings of a device before it comes up.
func (s Spec) prepare(ns *link.NS, conn *link.Conn, inner link.Link) error {
	if s.Custom == nil {
		return nil
	}
	if inner.Alias != s.Custom.alias() {
		if err := conn.Do([]link.Message{link.SetAlias(inner.Index, s.Custom.alias())}); err != nil {
			return fmt.Errorf("set the alias of %s: %w", inner.Name, err)
		}
	}
	set := map[string]string{}
	if s.Custom.IPv6 && !inner.Up { // later its users may have turned it off
		set["ipv6/conf/"+inner.Name+"/disable_ipv6"] = "0"
	}
	if !inner.Up {
		for k, v := range s.Custom.Sysctls {
			set[fmt.Sprintf(k, inner.Name)] = v
		}
	}
	if len(set) == 0 {
		return nil
	}
	return ns.Sysctl(set)
}
