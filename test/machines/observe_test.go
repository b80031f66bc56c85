package machines

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// standing is what a machine says about itself, without the laptop in between.
type standing struct {
	boot    string
	daemon  string // changes with each start of the daemon
	version string
	node    string
	cluster string // only a manager knows it
}

func (m *machine) standing() standing {
	m.Helper()
	fields := strings.Split(m.must(`printf '%s|%s|' "$(</proc/sys/kernel/random/boot_id)" "$(readlink /run/systemd/units/invocation:skein.service)"
		[ -L /run/systemd/units/invocation:skein.service ] || exec echo '||'
		skein info --format '{{.ServerVersion}}|{{.Swarm.NodeID}}|{{with .Swarm.Cluster}}{{.ID}}{{end}}'`), "|")
	return standing{boot: fields[0], daemon: fields[1], version: fields[2], node: fields[3], cluster: fields[4]}
}

// requireOneCluster checks that the laptop reaches the cluster with this ID, and that its nodes are exactly these machines.
// It returns the managers.
func (r *rig) requireOneCluster(id string, members ...*machine) (managers []*machine) {
	r.Helper()
	var want []string
	for _, m := range members {
		own := m.standing()
		switch own.cluster {
		case "":
			want = append(want, own.node+" Ready Active .")
		case id:
			want = append(want, own.node+" Ready Active Reachable.")
			managers = append(managers, m)
		default:
			r.Fatalf("%s manages a second cluster, %s", m.name, own.cluster)
		}
	}
	listed := r.laptop.must(asAnn("skein node ls --format '{{.ID}} {{.Status}} {{.Availability}} {{.ManagerStatus}}.'"))
	got := strings.Split(strings.ReplaceAll(listed, "Leader", "Reachable"), "\n")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		r.Fatalf("the laptop sees the nodes %q, and the machines say %q", got, want)
	}
	return managers
}

func (r *rig) requireManagers(managers []*machine, want int) {
	r.Helper()
	if len(managers) != want {
		r.Fatalf("%d machines are managers, want %d", len(managers), want)
	}
}

// secrecy is a state of the traffic between nodes, as the commands call it.
type secrecy string

const (
	encrypted secrecy = "encrypted"
	plainText secrecy = "plain text"
)

// requireTraffic checks both what a command has printed about encryption, and what is on the cables while one task of a service
// calls all of them. The service must run the app of writeApp on several machines.
func (r *rig) requireTraffic(want secrecy, printed string, manager *machine, service string, tasks int) {
	r.Helper()
	if !strings.Contains(printed, "Traffic between the nodes is "+string(want)+".") {
		r.Fatalf("the command has not said that traffic is %s", want)
	}
	const marker = "a-customer-s-password"
	callAll := fmt.Sprintf(`for ip in $(nslookup -type=a tasks.%s. | sed -n 's/^Address: //p'); do timeout 3 wget -qO- http://$ip:8080/?%s; done`, service, marker)
	seen := r.capture(marker, func() {
		r.eventually("call all tasks of "+service, func() (string, bool) {
			out, _ := manager.try("skein exec " + service + " -- sh -c " + quote(callAll))
			return out, strings.Count(out, "Hello") == tasks
		})
	})
	agrees := seen.readable == 0 && seen.vxlan == 0 && seen.wireGuard > 0
	if want == plainText {
		agrees = seen.readable > 0
	}
	r.Logf("captured %+v", seen)
	if !agrees {
		r.Fatalf("the capture does not agree that traffic is %s", want)
	}
}

// timeStatus logs how long "skein status" takes to show the app. Its exit code may be 1, because a machine is lost.
func (r *rig) timeStatus() {
	r.Helper()
	began := time.Now()
	attempts := 0
	r.eventually("skein status", func() (string, bool) {
		attempts++
		out, _ := r.laptop.try(asAnn("skein status"))
		r.Logf("$ skein status\n%s", out)
		return out, strings.Contains(out, "shop")
	})
	r.Logf("with the first manager off, status answered after %.1f s, at attempt %d", time.Since(began).Seconds(), attempts)
}

// rebootByCommand checks that "machine reboot" returns when these machines have booted, as the nodes that they were.
func (r *rig) rebootByCommand(arguments string, machines ...*machine) {
	r.Helper()
	before := standings(machines)
	r.ann("skein machine reboot -y "+arguments, true)
	for m, now := range standings(machines) {
		if now.boot == before[m].boot || now.node != before[m].node {
			r.Fatalf("%s was %+v, and is %+v", m.name, before[m], now)
		}
	}
}

func standings(machines []*machine) map[*machine]standing {
	all := map[*machine]standing{}
	for _, m := range machines {
		all[m] = m.standing()
	}
	return all
}
