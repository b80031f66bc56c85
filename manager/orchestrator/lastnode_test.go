package orchestrator

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/scheduler"
)

func TestSystemPathPrefersLastNode(t *testing.T) {
	const (
		etc        = "bind=/etc/pihole "
		startFirst = " u.order=start-first"
		settle     = "; advance 10s agents"
		change     = "service web force=1"
		newImage   = "service web image=v2"
		crash      = "status web.1 FAILED"
	)
	crashLoop := strings.Repeat(crash+"; advance 30s agents;", scheduler.TooManyFailures-1) + crash

	for _, test := range []struct {
		name     string
		web      string // which starts on a, while b is empty
		commands string
		want     string // the nodes on which web runs
	}{
		{"no bind", "", change, "b"},
		{"read-only", "bind=/etc/pihole:ro", change, "b"},
		{"the time zone", "bind=/etc/localtime", change, "b"},
		{"sockets", "bind=/var/run/docker.sock bind=/run/dbus/system_bus_socket", change, "b"},
		{"let go", etc + "addlabel=skein.volume.home=off", change, "b"},
		{"several replicas", etc + "replicas=2", change, "a b"},

		{"a change", etc, change, "a"},
		{"a new leader", etc, "leader;" + change, "a"},
		{"a crash", etc, crash, "a"},
		{"a rollback", etc, newImage + settle + "; rollback web", "a"},
		{"start-first", etc + startFirst, newImage, "a"},
		{"a host port", etc + "hostport=53", change, "a"},
		{"a host port and a new image", etc + "hostport=53", newImage, "a"},
		{"a host port and an early rollback", etc + "hostport=53", newImage + "; agents; rollback web", "a"},
		{"a host port and a bad image", etc + "hostport=53 u.action=rollback", newImage + "; agents; status web.1 REJECTED", "a"},
		{"a reservation", etc + "mem=600M", newImage, "a"},
		{"a limit per node", etc + "maxpernode=1", newImage, "a"},

		{"start-first with a host port", etc + "hostport=53" + startFirst, newImage, "b"},
		{"start-first with a limit per node", etc + "maxpernode=1" + startFirst, newImage, "b"},
		{"a dead node", etc, "node a down", "b"},
		{"a drain", etc, "node a drain", "b"},
		{"no way back", etc, "node a drain" + settle + "; node a active;" + change, "b"},
		{"a paused node", etc, "node a pause;" + change, "b"},
		{"a full disk", etc, "node a unfit=DISK_FULL;" + change, "b"},
		{"too little memory", etc, "service web mem=2G", "b"},
		{"the room goes meanwhile", etc + "mem=600M", "service web mem=900M; service other mem=300M constraint=node.id==a", "b"},
		{"a constraint", etc, "service web constraint=node.id!=a", "b"},
		{"a crash loop", etc, crashLoop + "; advance 30s agents", "b"},
		{"a rebalance", etc + "addlabel=skein.rebalance=on", "rebalance" + settle + "; rebalance" + settle + ";" + change, "b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			setup := "node a mem=1G; service busy replicas=3 constraint=node.id==a; service web " + test.web + "; agents; node b mem=4G;"
			sc := playCommands(t, nil, setup+test.commands+settle)

			var nodes []string
			for _, task := range sc.tasks() {
				if task.ServiceID != "web" || task.Desired > api.TaskRunning {
					continue
				}
				if task.State != api.TaskRunning || task.Generation == 1 {
					t.Errorf("%s is no running successor: %s", sc.name(task), describe(task))
				}
				nodes = append(nodes, task.NodeID)
			}

			slices.Sort(nodes)
			if got := strings.Join(nodes, " "); got != test.want {
				t.Errorf("web is on %q, want %q:\n%s", got, test.want, sc.out.String())
			}
		})
	}
}
