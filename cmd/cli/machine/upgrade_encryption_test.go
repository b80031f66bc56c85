package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/upgrade"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

func TestWhichClusterAnUpgradeEncrypts(t *testing.T) {
	const encrypts = "The last step encrypts"
	for _, tt := range []struct {
		name      string
		state     string
		labels    map[string]string
		node      func(*swarm.Node)
		toUpgrade []string
		goesBack  bool
		want      string // in the plan; empty if it has no such step
	}{
		{name: "plain, and never chose", state: "off", want: encrypts},
		{name: "chose plain text", state: "off", labels: map[string]string{site.LabelEncryption: "off"}},
		{name: "encrypted without a label", state: "on"},
		{name: "on its way for a public address", state: "starting"},
		{name: "killed after the switch", state: "on", labels: map[string]string{site.LabelEncryption: "on"}},
		{name: "killed on the way back", state: "stopping", labels: map[string]string{site.LabelEncryption: "off", site.LabelSwitchedBack: "yes"}, want: encrypts},
		{name: "the leader lists no node yet"},
		{name: "back to the former release", state: "off", goesBack: true},
		{name: "a node is down", state: "off", node: func(n *swarm.Node) { n.Status.State = swarm.NodeStateDown }, want: "is down"},
		{name: "a node is skipped", state: "off", node: func(n *swarm.Node) { n.Description.Engine.EngineVersion = "1" }, want: "does not run version 2"},
		{name: "no kernel module", state: "off", node: func(n *swarm.Node) { n.Description.Engine.Plugins = nil }, want: "while the daemon is stopped"},
		{name: "a node has yet to say", state: "off", node: func(n *swarm.Node) { n.Description.Engine = swarm.EngineDescription{} }, toUpgrade: []string{"a"}, want: encrypts},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := swarm.Node{ID: "a", Status: swarm.NodeStatus{State: swarm.NodeStateReady}}
			n.Description.Engine = swarm.EngineDescription{EngineVersion: "2", Plugins: []swarm.PluginDescription{site.KernelWireGuard}}
			if tt.node != nil {
				tt.node(&n)
			}
			p := &planner{nodes: []swarm.Node{n}}
			p.swarm.Spec.Labels = tt.labels
			if tt.state != "" {
				p.network = []endpoint.NetStatusRow{{Encryption: tt.state}}
			}

			release := &upgrade.Release{}
			release.Version = "2"
			release.FeatureLevel = api.FeatureLevel
			if tt.goesBack {
				release.FeatureLevel--
			}

			var said strings.Builder
			var pl plan
			v := &upgradeVerb{Upgrade: &upgrade.Upgrade{Release: release, PlanOnly: true, Err: &said}}
			v.planEncryption(p, &pl, tt.toUpgrade)
			if hasStep := len(pl.steps) > 0; hasStep != (tt.want != "") || !strings.Contains(said.String(), tt.want) {
				t.Errorf("%d steps and %q, want %q", len(pl.steps), &said, tt.want)
			}
		})
	}
}

func TestWhichPathsKeepEncryptionOn(t *testing.T) {
	rows := []endpoint.NetStatusRow{
		{Table: api.MeshTable, Live: true, Hostname: "a", Addr: "10.0.0.1"},
		{Table: api.MeshTable, Live: true, Hostname: "b", Addr: "10.0.0.2"},
		{Table: api.MeshTable, Live: true, Hostname: "home", Addr: "192.168.1.2", BehindNAT: true},
	}
	for _, tt := range []struct {
		name   string
		before []endpoint.NetPath
		path   endpoint.NetPath
		want   string
	}{
		{name: "direct", path: endpoint.NetPath{To: "b", Sent: 3}, want: "<nil>"},
		{name: "relayed", path: endpoint.NetPath{To: "b", Sent: 3, Relay: "a"}, want: "between a and b"},
		{name: "relayed behind NAT", path: endpoint.NetPath{To: "home", Sent: 3, Relay: "a"}, want: "<nil>"},
		{name: "relayed, and direct before", before: []endpoint.NetPath{{From: "a", To: "home", Sent: 3}},
			path: endpoint.NetPath{To: "home", Sent: 3, Relay: "a"}, want: "between a and home"},
		{name: "silent", path: endpoint.NetPath{To: "b", Sent: 3, Lost: 3}, want: "does not reach b"},
		{name: "not measured", path: endpoint.NetPath{Err: "no response"}, want: "no response"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.path.From = "a"
			tt.path.Encrypted = true
			if got := fmt.Sprint(checkDirect(rows, tt.before, []endpoint.NetPath{tt.path})); !strings.Contains(got, tt.want) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
