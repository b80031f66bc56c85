package machine

import (
	"net/netip"
	"slices"
	"time"
)

// rentMachines makes seven empty machines, on a private network or on public addresses, and one that manages a foreign cluster.
func (h *history) rentMachines() {
	public := h.chance(70)
	h.plainText = h.chance(25)
	h.names = map[string]*server{}
	for i, name := range []string{"a", "b", "c", "d", "e", "f", "g", "foreign"} {
		s := &server{
			name:        name,
			address:     netip.AddrFrom4([4]byte{10, 200, 0, byte(1 + i)}),
			latency:     100*time.Millisecond + time.Duration(h.random.IntN(int(50*time.Millisecond))),
			behindNAT:   public && name == "g",
			lacksTun:    h.chance(8),
			hasFirewall: h.chance(50),
			dropsUDP:    h.chance(8),
			system:      system{machineID: h.newID("machine")},
		}
		if s.behindNAT {
			s.address = netip.AddrFrom4([4]byte{192, 168, 1, 2})
		} else if public {
			s.address = netip.AddrFrom4([4]byte{203, 0, 113, byte(1 + i)})
		}
		h.note("%s at %s: firewall %t, no tun %t, UDP dropped %t", s, s.address, s.hasFirewall, s.lacksTun, s.dropsUDP)
		h.servers = append(h.servers, s)
		h.names[name] = s
	}
	h.own = h.servers[:len(h.servers)-1]
	stranger := h.names["foreign"]
	stranger.version, stranger.running = h.release.Version, true
	h.foreign = h.newCluster(stranger)
	h.foreign.advance()
}

// breakSomething harms the machine of a node, which may have got some data just before.
func (h *history) breakSomething() {
	n := pick(h, h.ours.nodes...)
	if h.ours.hears(n) && n.takesTasks() && h.chance(50) {
		n.volumes = append(n.volumes, h.newID("pg")+"-data")
	}
	switch s := n.server; h.random.IntN(10) {
	case 0, 1, 2:
		h.switchOff(s)
	case 3, 4:
		h.reinstall(s)
	case 5:
		h.note("%s is cut off, and runs on", s)
		s.cutOff = true
	case 6:
		h.note("%s drops SSH", s)
		s.dropsSSH = true
	case 7:
		h.note("the daemon of %s stops", s)
		s.running = false
	case 8:
		h.redirect(s.name, h.foreign.leader.server)
	case 9:
		h.redirect(s.name, pick(h, h.own...))
	}
	h.advance()
}

func (h *history) switchOff(s *server) {
	h.note("%s is switched off", s)
	s.off = true
}

func (h *history) reinstall(s *server) {
	h.note("%s is reinstalled", s)
	s.system = system{machineID: h.newID("machine")}
	s.off = false
}

func (h *history) redirect(name string, to *server) {
	h.note("the SSH name %s now leads to %s", name, to)
	h.names[name] = to
}

// repair mends the network and starts the daemons. Some of the machines that are off come back, and it reports whether a node did.
func (h *history) repair() (returned bool) {
	h.note("the network is repaired")
	for _, s := range h.own {
		h.names[s.name] = s
		s.cutOff, s.dropsSSH, s.dropsUDP = false, false, false
		s.running = s.running || s.cluster != nil
		strandedByRestore := s.cluster != nil && s.cluster != h.ours && h.ours.tookOver && (s.behindNAT || h.ours.node(s.nodeID) == nil)
		if strandedByRestore {
			h.reinstall(s)
		}
		if !s.off || h.chance(70) {
			continue
		}
		// An owner who has confirmed that a machine is off does not start it with its old disk.
		if s.cluster != h.ours || h.ours.node(s.nodeID) == nil {
			h.reinstall(s)
		} else if !slices.Contains(h.writtenOff, s) {
			h.note("%s is switched on", s)
			s.off = false
			returned = true
		}
	}
	h.advance()
	return returned
}

// knownOff returns the machines of which the owner confirms that they are off or wiped.
// The owner is wrong only where the planner can see that for itself.
func (h *history) knownOff(c *simCommand) (names []string) {
	for _, s := range h.own {
		wasWiped := s.cluster == nil || slices.Contains(c.wiped, s)
		visiblyAlive := h.mishap == nil && h.reaches(s) && h.context.logins[s.nodeID] == s.login()
		if s.off || wasWiped || visiblyAlive || h.defect == takesYesForOff {
			names = append(names, s.name)
		}
	}
	return names
}
