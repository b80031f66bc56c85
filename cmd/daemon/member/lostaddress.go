package member

import (
	"net/netip"
	"slices"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/site"
	"skein/runtime/backoff"
)

const (
	// addressPatience is how long after the daemon's start an address may come late, as from a slow DHCP server.
	addressPatience = 2 * time.Minute
	addressInterval = 2 * time.Second
)

// addressHome says where the machine had the advertised address when it was last seen.
type addressHome struct {
	Device string
	// Others are the device's other addresses then, such as floating ones. They are no successors.
	Others []netip.Addr `json:",omitempty"`
}

type addressState int

const (
	addressPresent addressState = iota
	addressUnseen               // it was never seen on a device, as behind NAT
	addressLost
)

// addressVerdict is what has become of the advertised address, and what to do about it.
type addressVerdict struct {
	state addressState
	// home is set for an address that is present.
	home addressHome
	// successor may be set for one that is lost, and move says to take it now.
	successor netip.Addr
	move      bool
}

// judgeAddress compares the advertised address with those that the machine has. goneFor counts from the daemon's start.
func judgeAddress(advertised netip.Addr, home addressHome, present []deviceAddr, goneFor time.Duration) addressVerdict {
	othersOn := func(device string) (others []netip.Addr) {
		for _, p := range present {
			if p.device == device && p.addr != advertised && p.addr.IsGlobalUnicast() && p.addr.Is4() == advertised.Is4() {
				others = append(others, p.addr)
			}
		}
		return others
	}
	for _, p := range present {
		if p.addr == advertised {
			return addressVerdict{state: addressPresent, home: addressHome{Device: p.device, Others: othersOn(p.device)}}
		}
	}
	if home.Device == "" {
		return addressVerdict{state: addressUnseen}
	}
	// A public address for a private one would expose the cluster's traffic, and the reverse would cut the node off.
	candidates := slices.DeleteFunc(othersOn(home.Device), func(a netip.Addr) bool {
		return site.Public(a) != site.Public(advertised) || slices.Contains(home.Others, a)
	})
	if len(candidates) != 1 {
		return addressVerdict{state: addressLost}
	}
	return addressVerdict{state: addressLost, successor: candidates[0], move: goneFor >= addressPatience}
}

func (s settings) advertised() netip.Addr {
	at, _ := netip.ParseAddrPort(s.RPCAddr) // checked when it was stored or read
	return at.Addr().Unmap()
}

// judge applies judgeAddress to this machine. If its devices cannot be listed, nothing is known and nothing follows.
func (s settings) judge(goneFor time.Duration) addressVerdict {
	present, err := machineAddresses()
	if err != nil {
		return addressVerdict{state: addressUnseen}
	}
	return judgeAddress(s.advertised(), s.Home, present, goneFor)
}

func (s settings) lostAddress() *checkup.LostAddress {
	verdict := s.judge(0)
	if verdict.state != addressLost {
		return nil
	}
	return &checkup.LostAddress{Address: s.advertised(), Device: s.Home.Device, Successor: verdict.successor}
}

// withAddress replaces the advertised address wherever the settings have it. Ports stay.
func (s settings) withAddress(successor netip.Addr) settings {
	former := s.advertised()
	for _, field := range []*string{&s.RPCAddr, &s.Listen} {
		if at, err := netip.ParseAddrPort(*field); err == nil && at.Addr().Unmap() == former {
			*field = netip.AddrPortFrom(successor, at.Port()).String()
		}
	}
	if s.Underlay == former.String() {
		s.Underlay = successor.String()
	}
	return s
}

// watchAddress waits in the background for an address that is missing at the daemon's start. The node runs with that address meanwhile,
// so a single machine serves its apps at once. The caller holds op.
func (m *Member) watchAddress() {
	if m.settleAddress(0) {
		return
	}
	began := time.Now()
	m.wg.Go(func() {
		for settled := false; !settled && backoff.Sleep(m.life, addressInterval) == nil; {
			m.op.Lock()
			settled = m.life.Err() != nil || m.settleAddress(time.Since(began))
			m.op.Unlock()
		}
	})
}

// settleAddress acts on the verdict, and reports whether there is nothing more to wait for. The caller holds op.
func (m *Member) settleAddress(goneFor time.Duration) bool {
	s, err := m.loadSettings()
	if err != nil {
		return true // the node has left its cluster, or takeUp reports the damage
	}
	verdict := s.judge(goneFor)
	switch {
	case verdict.state == addressPresent:
		m.rememberHome(s, verdict.home)
	case verdict.move && m.cfg.AdvertiseAddr == "": // with that flag, its owner decides: see moved
		m.takeAddress(s, verdict.successor)
	case goneFor < addressPatience:
		return false
	case verdict.state == addressLost:
		m.log.Error(`this machine no longer has the address that its node advertises: see "skein doctor"`, "addr", s.RPCAddr, "device", s.Home.Device)
	}
	return true
}

func (m *Member) rememberHome(s settings, home addressHome) {
	if home.Device == s.Home.Device && slices.Equal(home.Others, s.Home.Others) {
		return
	}
	s.Home = home
	if err := m.saveSettings(s); err != nil {
		m.log.Warn("cannot store the device of this node's address", "err", err)
	}
}

// takeAddress starts the node's part again as a restart of the daemon would, so a crash on the way ends in the same place. Containers go on.
func (m *Member) takeAddress(s settings, successor netip.Addr) {
	next := s.withAddress(successor)
	if err := m.saveSettings(next); err != nil {
		m.log.Error("cannot store this node's new address", "addr", next.RPCAddr, "err", err)
		return
	}
	m.log.Warn("this node has another address", "addr", next.RPCAddr, "was", s.RPCAddr)
	n := m.current()
	if n == nil {
		return // it is locked or keeps trying, and reads the settings when it starts
	}
	n.stop()
	if err := m.takeUp(); err != nil {
		m.log.Error("cannot take part in the cluster", "err", err)
		m.keepTrying(err, tryAgainFirst)
	}
}
