package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"skein/cmd/cli/remote"
)

// inCloud runs a test on machines behind 1:1 NAT, whose security group admits only the cluster's ports, and only privately.
func inCloud(t *testing.T, name string, test func(*testing.T, *cloud)) {
	t.Run(name, func(t *testing.T) {
		release := emptyRelease(t)
		synctest.Test(t, func(t *testing.T) {
			c := newCloud(release, 1, "", nil)
			c.targets = c.own
			defer func() {
				if t.Failed() || c.broken != "" {
					t.Error(&c.log)
				}
			}()
			test(t, c)
		})
	})
}

// tryAdd runs "machine add" with these arguments, and returns all that the user sees.
func (c *cloud) tryAdd(t *testing.T, arguments string) (string, error) {
	v := &addVerb{}
	var logins []string
	addresses := map[string]string{}
	for word := range strings.FieldsSeq(arguments) {
		word = strings.Trim(word, "'")
		if login, address, isAddress := strings.Cut(word, "="); isAddress {
			addresses[login] = address
		} else if word == "--plain-text" {
			v.plainText = true
		} else if word != "--address" {
			logins = append(logins, word)
		}
	}
	if err := v.parse(logins, addresses); err != nil {
		t.Fatal(err)
	}

	var output strings.Builder
	err := c.run(t.Context(), v, &output)
	if err != nil {
		fmt.Fprintln(&output, err)
	}
	c.note("$ add %s\n%s", arguments, &output)
	return output.String(), err
}

func (c *cloud) mustAdd(t *testing.T, commands ...string) {
	for _, arguments := range commands {
		if _, err := c.tryAdd(t, arguments); err != nil {
			t.Fatal(err)
		}
	}
}

func (c *cloud) restarted() bool {
	return slices.ContainsFunc(c.own, func(s *server) bool { return !s.restartedAt.IsZero() })
}

func TestFirstAddressesBehindNAT(t *testing.T) {
	for _, row := range []struct {
		name                       string
		allowsSSH                  bool
		commands                   []string
		public, encrypted, mayMove bool
	}{
		{name: "alone", commands: []string{"root@a"}, encrypted: true, mayMove: true},
		{name: "together", commands: []string{"root@a root@b"}, encrypted: true, mayMove: true},
		{name: "one by one", commands: []string{"root@a", "root@b", "root@c"}, encrypted: true, mayMove: true},
		{name: "together with SSH", allowsSSH: true, commands: []string{"root@a root@b"}, encrypted: true},
		{name: "plain text", commands: []string{"root@a root@b --plain-text"}, mayMove: true},
		{name: "a chosen private address", commands: []string{"root@a root@b --address root@a=172.31.0.1"}, encrypted: true},
		{name: "a chosen public address", commands: []string{"root@a root@b root@c --address root@c=198.51.100.3"}, public: true, encrypted: true},
		{name: "two clouds", commands: []string{"root@a root@g"}, public: true, encrypted: true},
		{name: "a later machine in another cloud", commands: []string{"root@a", "root@b", "root@g"}, public: true, encrypted: true, mayMove: true},
	} {
		inCloud(t, row.name, func(t *testing.T, c *cloud) {
			c.group.allowsSSH = row.allowsSSH
			c.addStranger(refused)
			if row.public {
				c.allowPublic()
			}
			c.mustAdd(t, row.commands...)

			for _, n := range c.ours.nodes {
				if n.address.IsPrivate() == row.public {
					t.Errorf("node %s is at %s", n.id, n.address)
				}
			}
			mayMove := c.ours.labels[labelPrivateByDefault] != ""
			if c.ours.encrypted != row.encrypted || mayMove != row.mayMove {
				t.Errorf("encrypted: %t, may move: %t", c.ours.encrypted, mayMove)
			}
		})
	}
}

func TestOutsiderDisturbsNoNode(t *testing.T) {
	for _, row := range []struct {
		name, arguments string
		firewalls       bool
		stranger        probeResult
	}{
		{name: "outside the group", arguments: "root@f"},
		{name: "outside the group, with ufw", arguments: "root@f", firewalls: true},
		{name: "a stranger refuses at its address", arguments: "root@g", stranger: refused},
		{name: "a stranger has SSH at its address", arguments: "root@g", stranger: open},
		{name: "a chosen public address", arguments: "root@c --address root@c=198.51.100.3"},
		{name: "a node is given its public address", arguments: "root@a --address root@a=198.51.100.1"},
	} {
		inCloud(t, row.name, func(t *testing.T, c *cloud) {
			c.group.allowsSSH = row.firewalls
			for _, s := range c.own {
				s.hasFirewall = row.firewalls
			}
			if row.stranger != noAnswer {
				c.addStranger(row.stranger)
			}
			c.mustAdd(t, "root@a", "root@b")
			before := c.observe()

			if _, err := c.tryAdd(t, row.arguments); err == nil || c.restarted() {
				t.Fatalf("error: %v, a daemon has restarted: %t", err, c.restarted())
			}
			for _, s := range c.own {
				if !slices.Equal(s.sources(), before.allowed[s]) || s.cluster == nil && s.version != "" {
					t.Errorf("machine %s admits %v, and has the version %q", s, s.sources(), s.version)
				}
			}

			c.allowPublic()
			c.mustAdd(t, row.arguments)
		})
	}
}

func TestInterruptedMoveFinishes(t *testing.T) {
	inCloud(t, "although the new machine is kept out", func(t *testing.T, c *cloud) {
		c.mustAdd(t, "root@a", "root@b")
		c.allowPublic()
		c.names["a"].chosenAddress = c.names["a"].natAddress
		c.names["g"].group.allowsPublic = false
		c.settle()

		if _, err := c.tryAdd(t, "root@g"); err == nil {
			t.Error("a machine that no node reaches has become a manager")
		}
		if at := c.nodeOf("b").address; at != c.names["b"].natAddress {
			t.Errorf("b stays at %s", at)
		}
	})
}

func TestLoginFollowsNATAddress(t *testing.T) {
	inCloud(t, "of a node on its private address", func(t *testing.T, c *cloud) {
		c.mustAdd(t, "root@a root@b")
		b := c.names["b"]
		if stored := c.addAs(t, b, "d"); stored != "root@b" {
			t.Errorf("after a colleague's alias, the cluster has %s", stored)
		}

		c.changeNATAddress(b)
		c.redirect("b", c.names["g"])
		clear(c.connections)
		if stored := c.addAs(t, b, "d"); stored != "root@d" || c.restarted() {
			t.Errorf("the cluster has %s, and a daemon has restarted: %t", stored, c.restarted())
		}
	})
}

// The clusters are as 0.14.0 made them, on addresses that are on no device.
func TestAdviceBehindNATWorks(t *testing.T) {
	const publicA, publicB = " --address root@a=198.51.100.1", " --address root@b=198.51.100.2"
	changeAddressOfA := func(t *testing.T, c *cloud) {
		c.allowPublic()
		c.mustAdd(t, "root@a root@b"+publicA+publicB)
		c.changeNATAddress(c.names["a"])
	}
	for _, row := range []struct {
		name      string
		prepare   func(*testing.T, *cloud)
		arguments string
	}{
		{"a second machine", func(t *testing.T, c *cloud) { c.mustAdd(t, "root@a"+publicA) }, "root@b"},
		{"the manager has a new address", changeAddressOfA, "root@a"},
		{"its worker stays down", changeAddressOfA, "root@b"},
	} {
		inCloud(t, row.name, func(t *testing.T, c *cloud) {
			row.prepare(t, c)
			output, _ := c.tryAdd(t, row.arguments) // the advice may be a warning
			if c.restarted() {
				t.Error("a node has moved unasked")
			}

			const command = "\n  skein machine add "
			last := strings.LastIndex(output, command)
			if last < 0 || strings.Contains(output[:last], "firewall blocks") {
				t.Fatal("no command comes before the firewall")
			}
			advised, _, _ := strings.Cut(output[last+len(command):], "\n")
			c.mustAdd(t, advised)

			c.settle()
			if len(c.ours.nodes) != 2 || !c.isWhole(nil) || c.isPublic() {
				t.Error(c.describeNodes())
			}
		})
	}
}

func TestRefusalEndsKilledTrial(t *testing.T) {
	inCloud(t, "on a machine that is reached by now", func(t *testing.T, c *cloud) {
		c.group.allowsSSH = true
		a := c.names["a"]
		a.hasFirewall = true
		c.names["g"].hasFirewall = true
		c.mustAdd(t, "root@a", "root@b")
		c.group.allowsPublic = true
		a.onTrial = []string{"198.51.100.2", "198.51.100.7"}

		if _, err := c.tryAdd(t, "root@g"); err == nil || len(a.onTrial) > 0 {
			t.Errorf("error: %v, still open to %v", err, a.onTrial)
		}
	})
}

func TestSuccessorsBehindNATStayPrivate(t *testing.T) {
	replace := func(c *cloud) verb {
		return &replaceVerb{name: "b", add: addVerb{logins: []remote.Machine{c.names["d"].login()}}}
	}
	restore := func(c *cloud) verb {
		c.backup = c.ours.copyState()
		saved := &savedCluster{id: c.ours.id, labels: c.backup.labels, encrypted: true}
		for _, n := range c.backup.nodes {
			saved.nodes = append(saved.nodes, c.backup.show(n))
		}
		return &restoreVerb{saved: saved, login: c.names["d"].login(), outside: c.simWorld}
	}
	for _, row := range []struct {
		name, machines, lost string
		command              func(*cloud) verb
	}{
		{"replace", "root@a root@b", "b", replace},
		{"restore with a survivor", "root@a root@b", "a", restore},
		{"restore alone", "root@a", "a", restore},
	} {
		inCloud(t, row.name, func(t *testing.T, c *cloud) {
			c.mustAdd(t, row.machines)
			c.switchOff(c.names[row.lost])
			c.settle()

			agreed := consent{yes: true, off: []string{row.lost}}
			if err := newPlanner(c.simWorld, c, agreed).run(t.Context(), row.command(c)); err != nil {
				t.Fatal(err)
			}
			c.mustAdd(t, "root@e")
			if c.isPublic() || c.restarted() {
				t.Error(c.describeNodes())
			}
		})
	}
}
