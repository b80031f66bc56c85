// Package endpoint creates the devices that connect a container to its networks: veth pairs and macvlans. Each kind of network describes
// its endpoint as a Spec. The package has no state. Used by overlay and overlay/bridge.
package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/netns"
)

// Spec describes one endpoint: a veth pair whose inner end is in the container, or a macvlan.
type Spec struct {
	Outer        *link.Conn // namespace of the outer end
	OuterName    string
	MAC          link.MAC // of the inner end
	MTU          int
	IPv6         bool                         // keep IPv6 turned on for both ends
	Inner        func(dev int) []link.Message // addresses and routes of the inner end
	Attach       func(dev int) error          // connects the outer end to the network
	Conf4        map[link.Conf4]uint32        // settings of the outer end
	NoProxyDelay bool                         // the outer end answers proxy ARP at once
	NoLinkLocal  bool                         // the outer end has permanent IPv6 neighbours only, and needs neither an address nor multicast to find them
	Custom       *Custom                      // only on single-host networks
	Macvlan      *Macvlan                     // needs Custom; there is no outer end
}

// Apply gives a namespace exactly these endpoints. Devices that stay keep their names. It updates links, the namespace's devices.
func Apply(n *netns.Namespace, links map[string]link.Link, specs []Spec) error {
	if err := removeSurplus(n.Conn, links, specs); err != nil {
		return err
	}
	if len(links) > 1 && slices.ContainsFunc(specs, func(s Spec) bool { return s.IPv6 && s.missing(links) }) {
		// The namespace may have been made for IPv4. Existing devices stay as they are.
		if err := n.NS.Sysctl(map[string]string{"ipv6/conf/default/disable_ipv6?": "0"}); err != nil {
			return err
		}
	}
	for _, s := range specs {
		if err := ensure(n, links, s); err != nil {
			return err
		}
	}
	return nil
}

// RepairOuter configures an existing outer end again, in a way that an audit can compare.
func (s Spec) RepairOuter(outer link.Link) error {
	return errors.Join(s.configureOuter(outer), s.Attach(outer.Index))
}

// removeSurplus deletes Skein's endpoints that specs does not list.
func removeSurplus(conn *link.Conn, links map[string]link.Link, specs []Spec) error {
	want := map[link.MAC]bool{}
	for _, s := range specs {
		want[s.MAC] = true
	}
	for name, l := range links {
		if !surplusCustom(l, specs) && (l.Kind != "veth" || want[l.MAC] || l.MAC[0] != 2 || l.MAC[1] < ident.OverlayEndpoint || l.MAC[1] > ident.BridgeEndpoint) {
			continue
		}
		if err := conn.DelLink(name); err != nil {
			return err
		}
		delete(links, name)
	}
	return nil
}

// ensure makes the pair unless both ends are there, and configures both ends in either case.
func ensure(n *netns.Namespace, links map[string]link.Link, s Spec) error {
	if s.Macvlan != nil {
		return s.ensureMacvlan(n.NS, n.Conn, links)
	}
	inner, made, err := s.pair(n, links)
	if err != nil {
		return err
	}
	if made {
		if err := s.configureNewOuter(); err != nil {
			return fmt.Errorf("configure outer end of %s: %w", inner.Name, err)
		}
	}
	if err := s.prepare(n.NS, n.Conn, inner); err != nil {
		return err
	}
	if err := n.Conn.Do(append([]link.Message{link.Up(inner.Index)}, s.Inner(inner.Index)...)); err != nil {
		return fmt.Errorf("configure %s: %w", inner.Name, err)
	}
	outer, err := s.Outer.AwaitActive(s.OuterName)
	if err != nil {
		return err
	}
	if s.IPv6 { // until its device is active, an IPv6 address is kept back
		if _, err := n.Conn.AwaitActive(inner.Name); err != nil {
			return err
		}
	}
	switch {
	case !made:
		err = s.configureOuter(outer)
	case s.NoLinkLocal: // every later endpoint would make the kernel walk over this route twice
		err = s.Outer.Socket.Do([]link.Message{link.DelMulticast6(outer.Index)}, unix.ESRCH)
	}
	if err == nil {
		err = s.Attach(outer.Index)
	}
	if err != nil {
		return fmt.Errorf("configure outer end of %s: %w", inner.Name, err)
	}
	return nil
}

// configureNewOuter writes the settings of a new outer end and sets it up. Afterwards each change would make the kernel walk all IPv6
// routes, and a device that needs no IPv6 would have added three to them.
func (s Spec) configureNewOuter() error {
	if !s.IPv6 {
		if err := s.Outer.NS.Sysctl(map[string]string{"ipv6/conf/" + s.OuterName + "/disable_ipv6?": "1"}); err != nil {
			return err
		}
	}
	outer, err := s.Outer.Link(s.OuterName)
	if err != nil {
		return err
	}
	var msgs []link.Message
	if len(s.Conf4) > 0 {
		msgs = append(msgs, link.SetConf4(outer.Index, s.Conf4))
	}
	if s.NoProxyDelay {
		msgs = append(msgs, link.SetProxyDelay(outer.Index, 0))
	}
	if s.NoLinkLocal {
		msgs = append(msgs, link.NoLinkLocal(outer.Index))
	}
	return s.Outer.Do(append(msgs, link.Up(outer.Index)))
}

// configureOuter writes the settings of an existing outer end, in a way that an audit can compare.
func (s Spec) configureOuter(outer link.Link) error {
	set := map[string]string{}
	if s.IPv6 {
		set["ipv6/conf/"+s.OuterName+"/disable_ipv6"] = "0"
	}
	for c, v := range s.Conf4 {
		set[c.Key(s.OuterName)] = strconv.FormatUint(uint64(v), 10)
	}
	if s.NoProxyDelay {
		set[link.ProxyDelayKey(s.OuterName)] = "0"
	}
	return s.Outer.DeviceSysctl(outer.Index, set)
}

// pair makes both ends unless they are there, and returns the inner one. A new outer end is down, an existing one up.
func (s Spec) pair(n *netns.Namespace, links map[string]link.Link) (inner link.Link, made bool, err error) {
	if n.Fresh { // nothing is there, unless an attempt before failed halfway
		inner, err := s.newPair(n, links)
		if !errors.Is(err, unix.EEXIST) {
			return inner, true, err
		}
	}
	outer, err := s.Outer.Link(s.OuterName)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return inner, false, err
	}
	inner, there := s.find(links)
	if err == nil && there {
		if s.IPv6 { // it may have been made without
			if err := n.NS.Sysctl(map[string]string{"ipv6/conf/" + inner.Name + "/disable_ipv6": "0"}); err != nil {
				return inner, false, err
			}
		}
		if !outer.Up {
			err = s.Outer.SetUp(outer.Index, true)
		}
		return inner, false, err
	}
	if err := s.Outer.DelLink(s.OuterName); err != nil {
		return inner, false, err
	}
	if there {
		if err := n.Conn.DelLink(inner.Name); err != nil {
			return inner, false, err
		}
		delete(links, inner.Name)
	}
	inner, err = s.newPair(n, links)
	return inner, true, err
}

func (s Spec) newPair(n *netns.Namespace, links map[string]link.Link) (link.Link, error) {
	name, err := s.innerName(links)
	if err != nil {
		return link.Link{}, err
	}
	err = s.Outer.AddVeth(link.End{Name: s.OuterName, MAC: ident.OuterMAC, MTU: s.MTU, Down: true}, link.End{NS: n.NS, Name: name, MAC: s.MAC, MTU: s.MTU})
	if err != nil {
		return link.Link{}, err
	}
	inner, err := n.Conn.Link(name)
	if err == nil {
		links[name] = inner
	}
	return inner, err
}

// find looks for the container's end of an endpoint.
func (s Spec) find(links map[string]link.Link) (link.Link, bool) {
	if s.Custom == nil {
		return ByMAC(links, s.MAC)
	}
	for _, l := range links {
		if l.Alias == s.Custom.alias() {
			return l, true
		}
	}
	if s.Macvlan != nil {
		return link.Link{}, false
	}
	return ByMAC(links, s.MAC)
}

// missing reports whether the container has no end of the endpoint yet.
func (s Spec) missing(links map[string]link.Link) bool {
	_, there := s.find(links)
	return !there
}

// ByMAC finds the veth with a MAC address.
func ByMAC(links map[string]link.Link, mac link.MAC) (link.Link, bool) {
	for _, l := range links {
		if l.MAC == mac && l.Kind == "veth" {
			return l, true
		}
	}
	return link.Link{}, false
}

// LowerMTU limits both ends of a veth pair to mtu. A lower value stays, because the container may have set it.
func LowerMTU(conn *link.Conn, inner link.Link, outside *link.Conn, outerName string, mtu int) error {
	var errs []error
	if inner.MTU > mtu {
		errs = append(errs, conn.SetMTU(inner.Index, mtu))
	}
	if outer, err := outside.Link(outerName); err == nil && outer.MTU > mtu {
		errs = append(errs, outside.SetMTU(outer.Index, mtu))
	}
	return errors.Join(errs...)
}
