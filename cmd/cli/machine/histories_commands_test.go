package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
)

// simCommand is something that the owner wants. It is judged by the machines, never by the planner's own reasoning.
type simCommand struct {
	name, arguments string
	verb            func() verb
	targets         []*server
	// wiped are machines that are no longer the nodes that the command means, although they may be others by now.
	wiped []*server
	// managers is the value of --managers.
	managers int
	// setsRoles is true of the commands that promise the right number of managers.
	setsRoles bool
	// possible reports whether nothing stands in the command's way now.
	possible    func() bool
	mustSucceed bool
	// done reports whether the machines are as the owner wanted them.
	done func() bool
}

// chooseCommand returns nil if the choice makes no sense now.
func (h *history) chooseCommand() *simCommand {
	h.writtenOff = nil
	if h.ours == nil {
		return h.add()
	}
	if h.chance(4) || h.ours.leader == nil && h.chance(60) {
		return h.restoreCluster()
	}
	n := pick(h, h.ours.nodes...)
	silent := slices.IndexFunc(h.ours.nodes, func(n *simNode) bool { return !h.ours.runs(n) })
	if silent >= 0 && h.chance(60) {
		return pick(h, h.replace, h.replace, h.remove)(h.ours.nodes[silent])
	}
	switch h.random.IntN(10) {
	case 0, 1:
		return h.remove(n)
	case 2:
		return h.replace(n)
	case 3:
		return h.reboot(n)
	case 4:
		return h.upgrade()
	case 5:
		return h.changeAddress(n)
	}
	return h.add()
}

// misleads reports whether a machine's name leads to another of the owner's. To add that name is to add the other machine.
func (h *history) misleads(s *server) bool {
	return h.names[s.name] != s && h.names[s.name].cluster != h.foreign
}

func (h *history) reaches(s *server) bool {
	return h.names[s.name] == s && s.online() && !s.dropsSSH && s.rebootsAt.IsZero()
}

// isSound reports whether the cluster has a leader, knows which nodes are dead, and all other nodes work.
func (h *history) isSound() bool {
	c := h.ours
	for _, n := range c.nodes {
		if n.gone() {
			if n.ready {
				return false
			}
			continue
		}
		changesRole := n.votes != (n.spec.Role == swarm.NodeRoleManager)
		if changesRole || !hasLogin(n) || !h.reaches(n.server) || !c.hears(n) || n.address != n.server.address && n.address != n.server.natAddress {
			return false
		}
		for _, other := range c.nodes {
			if other != n && !other.gone() && !(c.tunnels(n, other) && n.server.admits(other.server)) {
				return false
			}
		}
	}
	return c.leader != nil && !c.leader.server.dropsUDP
}

// isWhole reports whether the cluster is sound, and no node is dead except perhaps one.
func (h *history) isWhole(except *simNode) bool {
	return h.isSound() && !slices.ContainsFunc(h.ours.nodes, func(n *simNode) bool { return n != except && n.gone() })
}

// fits reports whether a machine can be a node, once the record of the replaced node, if any, is removed.
func (h *history) fits(s *server, replaced *simNode) bool {
	if h.ours != nil && slices.ContainsFunc(h.ours.nodes, func(n *simNode) bool { return n.server == s && n.gone() && n != replaced }) {
		return false
	}
	if !h.reaches(s) || s.cluster != nil && (s.cluster != h.ours || h.ours.node(s.nodeID) == nil) {
		return false
	}
	if h.wantsEncryption() {
		return !s.lacksTun
	}
	return !s.behindNAT && !s.dropsUDP
}

func (h *history) wantsEncryption() bool {
	return !h.plainText
}

// isAdmitted reports whether a machine is a node whose paths have passed. An abandoned rm or reboot may have drained it since.
func (h *history) isAdmitted(s *server) bool {
	n := h.ours.node(s.nodeID)
	return n != nil && n.pathsPassed && n.spec.Availability != swarm.NodeAvailabilityPause
}

func every[T any](all []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(all, func(one T) bool { return !holds(one) })
}

func (h *history) add() *simCommand {
	c := &simCommand{name: "add", setsRoles: true, managers: pick(h, 0, 0, 0, 0, 0, 0, 0, 1, 3, 3, 5)}
	var logins []remote.Machine
	for _, i := range h.random.Perm(len(h.own))[:1+h.random.IntN(4)] {
		if s := h.own[i]; !h.misleads(s) && (h.fits(s, nil) || h.chance(40)) {
			c.targets = append(c.targets, s)
			logins = append(logins, s.login())
		}
	}
	// A cluster that begins at home is one on a private network, which the others cannot join.
	if len(logins) == 0 || h.ours == nil && len(logins) == 1 && c.targets[0].behindNAT {
		return nil
	}
	c.arguments = fmt.Sprintf("%v --managers %d --plain-text=%t", c.targets, c.managers, h.plainText)
	c.verb = func() verb { return &addVerb{logins: logins, managers: c.managers, plainText: h.plainText} }
	c.possible = func() bool {
		return (h.ours == nil || h.isSound()) && every(c.targets, func(s *server) bool { return h.fits(s, nil) })
	}
	c.done = func() bool { return every(c.targets, h.isAdmitted) }
	return c
}

func (h *history) replace(old *simNode) *simCommand {
	heir := old.server
	add := addVerb{}
	if heir.cluster != nil || h.chance(30) {
		heir = pick(h, h.own...)
		if empty := slices.IndexFunc(h.own, func(s *server) bool { return s.cluster == nil }); empty >= 0 && h.chance(60) {
			heir = h.own[empty]
		}
		add.logins = []remote.Machine{heir.login()}
	}
	// To replace a living machine by itself is to repeat a replacement that is done.
	if h.misleads(heir) || heir.nodeID == old.id {
		return nil
	}
	h.writtenOff = []*server{old.server}
	name := h.nameFor(old)
	return &simCommand{
		name:      "replace",
		wiped:     wipedMachines(old),
		arguments: fmt.Sprint(old.server, add.logins),
		verb:      func() verb { return &replaceVerb{name: name, add: add} },
		targets:   []*server{heir},
		setsRoles: true,
		possible: func() bool {
			return old.gone() && (len(add.logins) > 0 || hasLogin(old)) && h.isSound() && h.fits(heir, old)
		},
		done: func() bool { return h.ours.node(old.id) == nil && h.isAdmitted(heir) },
	}
}

func (h *history) remove(n *simNode) *simCommand {
	s := n.server
	force := n.gone() && h.chance(70)
	wasAlive := !n.gone()
	h.writtenOff = []*server{s}
	name := h.nameFor(n)
	return &simCommand{
		name:      "rm",
		wiped:     wipedMachines(n),
		arguments: fmt.Sprintf("%s --force=%t", s, force),
		verb:      func() verb { return &removeVerb{name: name, force: force} },
		targets:   []*server{s},
		setsRoles: true,
		possible: func() bool {
			hasHeir := slices.ContainsFunc(h.ours.nodes, func(other *simNode) bool { return other != n && h.canManage(other) })
			losesData := n.gone() && len(n.volumes) > 0
			hasRoom := len(n.volumes) == 0 || slices.ContainsFunc(h.ours.nodes, func(other *simNode) bool { return other != n && other.takesTasks() })
			return h.isWhole(n) && hasHeir && (force || !losesData && hasRoom)
		},
		done: func() bool {
			uninstalled := s.version == "" && s.cluster == nil
			return h.ours.node(n.id) == nil && (uninstalled || !wasAlive || !h.reaches(s))
		},
	}
}

// nameFor returns a node's ID if its name is ambiguous, as after an abandoned restore.
func (h *history) nameFor(n *simNode) string {
	if slices.ContainsFunc(h.ours.nodes, func(other *simNode) bool { return other != n && other.server == n.server }) {
		return n.id
	}
	return n.server.name
}

func wipedMachines(nodes ...*simNode) (wiped []*server) {
	for _, n := range nodes {
		if n.server.nodeID != n.id {
			wiped = append(wiped, n.server)
		}
	}
	return wiped
}

// hasLogin is false if the owner has abandoned the node's addition right after it joined.
func hasLogin(n *simNode) bool { return n.spec.Labels[labelSSH] != "" }

func (h *history) reboot(n *simNode) *simCommand {
	nodes, names := []*simNode{n}, []string{h.nameFor(n)}
	if h.chance(20) {
		nodes, names = slices.Clone(h.ours.nodes), nil
	}
	c := &simCommand{name: "reboot", arguments: fmt.Sprint(names)}
	boots, tookTasks := map[*simNode]int{}, map[*simNode]bool{}
	for _, n := range nodes {
		c.targets = append(c.targets, n.server)
		tookTasks[n] = n.takesTasks()
		// The command also finishes an abandoned reboot, whose machine may have booted already.
		if !isRebooting(n) {
			boots[n] = n.server.boots
		}
	}
	c.verb = func() verb { return &rebootVerb{names: names, timeout: time.Minute} }
	c.possible = func() bool { return h.isWhole(nil) }
	c.done = func() bool {
		return every(nodes, func(n *simNode) bool {
			return n.server.boots > boots[n] && !isRebooting(n) && (n.takesTasks() || !tookTasks[n])
		})
	}
	return c
}

func isRebooting(n *simNode) bool { return n.spec.Labels[labelRebooting] != "" }
