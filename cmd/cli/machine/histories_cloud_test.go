package machine

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/test/lib/seeds"
)

// TestCloudHistories grows clusters of machines behind 1:1 NAT. They have histories of their own, so that the other seeds keep their meaning.
func TestCloudHistories(t *testing.T) {
	release := emptyRelease(t)
	outcomes := map[string]int{}
	seeds.Machines.Play(t, *firstSeed, *seedCount, func(t *testing.T, seed uint64) {
		if h := runCloudHistory(t, release, seed, "", outcomes); h.broken != "" {
			t.Errorf("-seed %d -seeds 1 breaks the rule %q:\n%s", seed, h.broken, &h.log)
		}
	})

	t.Log(outcomes)
	for _, outcome := range []string{"add succeeded", "refusals", "moved clusters", "new addresses"} {
		if outcomes[outcome] < int(*seedCount/20) {
			t.Errorf("too few %s for the histories to say much", outcome)
		}
	}
}

func TestCloudHistoriesFindPlantedDefects(t *testing.T) {
	release := emptyRelease(t)
	for planted, want := range map[defect]rule{
		triesNoPublicAddress: refusalRestartsNothing,
		endsNoTrial:          refusalOpensNothing,
	} {
		t.Run(string(planted), func(t *testing.T) {
			requireBreach(t, want, func(seed uint64) rule { return runCloudHistory(t, release, seed, planted, map[string]int{}).broken })
		})
	}
}

// cloud is a history in which a to e share a security group. The owner has forgotten that group for f, and g is in another cloud.
type cloud struct {
	*history
	group *securityGroup
	// mayMove is set if the cluster was founded on a private network that 0.14.0 would not have taken.
	mayMove bool
}

func newCloud(release upgrade.Release, seed uint64, planted defect, outcomes map[string]int) *cloud {
	h := &history{
		simWorld: &simWorld{defect: planted, release: release, context: contextRecord{name: "skein"}, connections: map[string]*server{}},
		random:   rand.New(rand.NewPCG(seed, 1)),
		outcomes: outcomes,
	}
	h.rentMachines()
	h.plainText = false
	h.log.Reset()

	c := &cloud{history: h, group: &securityGroup{network: &privateNetwork{}}}
	for i, s := range h.own {
		*s = server{name: s.name, latency: s.latency, system: s.system, group: c.group}
		s.address = netip.AddrFrom4([4]byte{172, 31, 0, byte(1 + i)})
		s.natAddress = netip.AddrFrom4([4]byte{198, 51, 100, byte(1 + i)})
	}
	h.names["f"].group = &securityGroup{network: c.group.network}
	h.names["g"].group = &securityGroup{network: &privateNetwork{}}
	return c
}

func (c *cloud) allowPublic() {
	c.note("the cluster's ports are opened to everyone")
	for _, s := range c.own {
		s.group.allowsPublic = true
	}
}

// addStranger puts somebody else's machine into the group's network, at the private address that g has in its own.
func (c *cloud) addStranger(onSSH probeResult) {
	c.note("a stranger has the address of g, and SSH there is open: %t", onSSH == open)
	c.group.network.strangers = []netip.Addr{c.names["g"].address}
	c.group.network.strangersAnswer = onSSH
}

// changeNATAddress is an Elastic IP, or a stop and start.
func (c *cloud) changeNATAddress(s *server) {
	for range c.servers {
		s.natAddress = s.natAddress.Next()
	}
	c.note("%s gets the public address %s", s, s.natAddress)
	c.settle()
}

func runCloudHistory(t *testing.T, release upgrade.Release, seed uint64, planted defect, outcomes map[string]int) (c *cloud) {
	synctest.Test(t, func(t *testing.T) {
		c = newCloud(release, seed, planted, outcomes)
		c.afterAttempt = c.checkRefusal
		c.group.allowsSSH = c.chance(50)
		for _, s := range c.own {
			// If the group drops SSH and the machine drops the cluster's port, only --address helps.
			s.hasFirewall = c.group.allowsSSH && c.chance(60)
			c.note("%s: firewall %t, SSH within the group %t", s, s.hasFirewall, c.group.allowsSSH)
		}
		if c.chance(50) {
			c.addStranger(pick(c.history, refused, open))
		}

		for step := 0; step < historyLength/2 && c.broken == "" && !c.isUnrecorded(); step++ {
			if !c.group.allowsPublic && c.chance(20) {
				c.allowPublic()
			}
			for _, s := range c.own {
				s.off = false
			}
			c.repair()
			c.settle()

			if c.ours != nil && c.chance(25) {
				c.pursue(t.Context(), c.addAtNewAddress(pick(c.history, c.ours.nodes...)))
			} else {
				c.pursue(t.Context(), c.add())
			}
		}
		if c.ours != nil && c.isPublic() {
			outcomes["moved clusters"]++
		}
	})
	return c
}

func (c *cloud) isPublic() bool {
	return slices.ContainsFunc(c.ours.nodes, func(n *simNode) bool { return !n.server.advertised().IsPrivate() })
}

func (c *cloud) isMember(s *server) bool { return s.group == c.group }

// add founds the cluster within the group, and later names any machines.
func (c *cloud) add() *simCommand {
	candidates := c.own
	if c.ours == nil {
		candidates = c.own[:5]
	}
	command := &simCommand{name: "add"}
	var logins []remote.Machine
	for _, i := range c.random.Perm(len(candidates))[:1+c.random.IntN(2)] {
		command.targets = append(command.targets, candidates[i])
		logins = append(logins, candidates[i].login())
	}
	if c.ours == nil {
		c.mayMove = len(logins) == 1 || !c.group.allowsSSH
	}

	command.arguments = fmt.Sprint(command.targets)
	command.verb = func() verb { return &addVerb{logins: logins} }
	command.possible = func() bool {
		if c.ours != nil && !c.isWhole(nil) || !every(command.targets, c.reaches) {
			return false
		}
		return every(command.targets, c.isMember) || c.mayMove && c.group.allowsPublic
	}
	command.done = func() bool {
		// Nothing but a machine outside the group takes the cluster off its private network.
		staysPrivate := !c.isPublic() || c.group.allowsPublic
		return staysPrivate && every(command.targets, c.isAdmitted)
	}
	return command
}

// addAtNewAddress changes a node's public address, and has the owner add that machine again.
func (c *cloud) addAtNewAddress(n *simNode) *simCommand {
	s := n.server
	isPrivate := s.advertised().IsPrivate()
	losesQuorum := !isPrivate && n.votes && c.observe().managers == 2
	if !c.isWhole(nil) || !c.isAdmitted(s) || losesQuorum || isPrivate && c.isPublic() {
		return c.add()
	}
	c.changeNATAddress(s)
	c.outcomes["new addresses"]++

	want, given := s.address, map[remote.Machine]netip.Addr{}
	if !isPrivate {
		want = s.natAddress
		given[s.login()] = want
	}
	return &simCommand{
		name:        "add",
		arguments:   fmt.Sprint(s, given),
		targets:     []*server{s},
		mustSucceed: true,
		verb:        func() verb { return &addVerb{logins: []remote.Machine{s.login()}, addresses: given} },
		possible:    func() bool { return c.isWhole(nil) },
		done:        func() bool { return n.address == want },
	}
}

// checkRefusal judges a command that has failed by itself, on a cluster that worked.
func (c *cloud) checkRefusal(before observed, began time.Time, err error) {
	wasWhole := every(before.nodes, func(n *simNode) bool { return !before.doubtful[n] })
	if err == nil || c.lostLogin.Host != "" || !wasWhole {
		return
	}
	c.outcomes["refusals"]++

	for _, s := range c.own {
		if s.restartedAt.After(began) {
			c.violate(refusalRestartsNothing, "machine %s", s)
		}
		promised := strings.HasSuffix(err.Error(), "Nothing was changed")
		if opened := s.openedSince(before.allowed[s]); promised && len(opened) > 0 {
			c.violate(refusalOpensNothing, "machine %s admits %v", s, opened)
		}
	}
}

func (s *server) openedSince(before []string) []string {
	return slices.DeleteFunc(s.sources(), func(source string) bool { return slices.Contains(before, source) })
}
