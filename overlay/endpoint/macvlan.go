package endpoint

import (
	"errors"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// Macvlan describes an endpoint that is a macvlan device.
type Macvlan struct {
	Parent    int     // index of a device in Spec.Outer
	Mode      uint32  // such as link.MacvlanBridge
	ParentMAC bool    // use the parent's MAC address, not Spec.MAC
	IPvlan    *IPvlan // makes it an ipvlan device, which is treated alike; needs ParentMAC
}

// IPvlan holds the kernel's numbers for the options of an ipvlan device.
type IPvlan struct{ Mode, Flags uint16 }

// IsMacvlan reports whether a device in a container is a macvlan or ipvlan that Skein created.
func IsMacvlan(l link.Link) bool {
	return (l.Kind == "macvlan" || l.Kind == "ipvlan") && strings.HasPrefix(l.Alias, aliasPrefix)
}

// ensureMacvlan creates the device unless it exists, and configures it.
func (s Spec) ensureMacvlan(ns *link.NS, conn *link.Conn, links map[string]link.Link) error {
	inner, there := s.find(links)
	if !there {
		name, err := s.innerName(links)
		if err != nil {
			return err
		}
		e := link.End{NS: ns, Name: name, MAC: s.MAC, MTU: s.MTU}
		if s.Macvlan.ParentMAC {
			e.MAC = link.MAC{}
		}
		kind := "macvlan"
		if ip := s.Macvlan.IPvlan; ip != nil {
			kind, err = "ipvlan", s.Outer.AddIPvlan(e, s.Macvlan.Parent, ip.Mode, ip.Flags)
		} else {
			err = s.Outer.AddMacvlan(e, s.Macvlan.Parent, s.Macvlan.Mode)
		}
		switch {
		case errors.Is(err, unix.EOPNOTSUPP):
			return fmt.Errorf("this kernel has no %s devices: install its module, or use another network driver: %w", kind, errdefs.ErrNotImplemented)
		case err != nil:
			return err
		}
		if inner, err = conn.Link(name); err != nil {
			return err
		}
		links[name] = inner
	}
	if err := s.prepare(ns, conn, inner); err != nil {
		return err
	}
	if err := conn.Do(append([]link.Message{link.Up(inner.Index)}, s.Inner(inner.Index)...)); err != nil {
		return fmt.Errorf("configure %s: %w", inner.Name, err)
	}
	return nil
}
