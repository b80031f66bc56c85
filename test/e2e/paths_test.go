package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netns"

	"skein/cmd/dev"
	"skein/test/lab"
)

// TestClosedFirewall: a firewall that drops what comes through the tunnels is named by the nodes' status, which stays "ready", until it is open.
func TestClosedFirewall(t *testing.T) {
	t.Parallel() // it mostly waits
	l := lab.New(t, "ef", 1, 2)
	const closed = 2
	l.Must(0, "service", "create", "-d", "--name", "web", "--mode", "global", "-p", "8080:8080", l.Image("v1"))
	running(t, l, 0, "web", 3, lab.Patience)

	said := func(when string, want ...string) {
		t.Helper()
		took := l.Eventually(2*time.Minute, when, func() (bool, string) {
			_, _ = skein(t, l, 0, "net", "check") // nodes look at their paths every minute, and when they are asked
			var all []string
			for _, n := range l.Nodes {
				all = append(all, l.Must(0, "node", "inspect", "--format", "{{.Status.State}} {{.Status.Message}}", l.Name+"-"+n.Name))
			}
			got := strings.Join(all, "\n")
			return got == strings.Join(want, "\n"), got
		})
		t.Logf("%s: known after %v", when, took.Round(time.Second))
	}
	said("all is well", "ready", "ready", "ready")
	reopen := dropTunnels(t, l.Nodes[closed])
	said("the third node's firewall is closed", "ready UDP port 4789: nothing reaches ef-n3", "ready UDP port 4789: nothing reaches ef-n3", "ready UDP port 4789: nothing arrives from ef-n1, ef-n2")
	if out, err := skein(t, l, 0, "node", "ls"); err != nil || !strings.Contains(out, "WARNING: ef-n3: UDP port 4789: nothing arrives from ef-n1, ef-n2\n") {
		t.Errorf("skein node ls: %v\n%s", err, out)
	}
	reopen()
	said("it is open again", "ready", "ready", "ready")
}

// dropTunnels has a node's firewall drop the packets of tunnels that come in.
func dropTunnels(t *testing.T, n *dev.Node) (reopen func()) {
	t.Helper()
	ns, err := netns.GetFromPath(filepath.Join("/run/netns", n.Namespace))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	c, err := nftables.New(nftables.WithNetNSFd(int(ns)))
	if err != nil {
		t.Fatal(err)
	}
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "site"})
	chain := c.AddChain(&nftables.Chain{Table: table, Name: "input", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter})
	c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{17}}, // UDP
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.BigEndian.PutUint16(4789)},
		&expr.Verdict{Kind: expr.VerdictDrop},
	}})
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	return func() {
		c.DelTable(table)
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}
