package machines

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
)

// elasticIP is the public address that a machine gets while it runs.
const elasticIP = "203.0.113.11"

// login names a machine of a cloud as its console does: by its public address.
func (m *machine) login() string { return "root@" + m.public }

// launchTwo boots the machines a and b in one security group.
func (c *cloud) launchTwo(group *securityGroup) (a, b *machine) {
	return c.launch("a", "172.31.0.11", "203.0.113.1", group), c.launch("b", "172.31.0.12", "203.0.113.2", group)
}

// addMachines runs one "machine add" without a flag, and returns what it has printed.
func (r *rig) addMachines(succeeds bool, machines ...*machine) string {
	r.Helper()
	command := "skein machine add -y"
	for _, m := range machines {
		command += " " + m.login()
	}
	return r.ann(command, succeeds)
}

// deployWithPort deploys the app of writeApp with its certificate and a published port, and returns what the deploy has printed.
func (r *rig) deployWithPort() string {
	r.Helper()
	r.writeApp()
	return r.ann(`cd shop; echo '    ports: ["8080:8080"]' >>compose.yaml; `+atTerminal("skein deploy"), true)
}

// awaitApp waits until the route and the published port work at each address, often enough in a row to reach all tasks.
func (r *rig) awaitApp(addresses ...string) {
	r.Helper()
	r.annAwaits(`for address in ` + strings.Join(addresses, " ") + `; do for i in 1 2 3 4 5 6; do
		curl -fsS -m 5 --connect-to shop.example.com:443:$address:443 https://shop.example.com | grep -x Hello
		curl -fsS -m 5 http://$address:8080 | grep -x Hello; done; done`)
}

func (m *machine) requireAdvertised(want string) {
	m.Helper()
	if got := m.must("skein info --format '{{.Swarm.NodeAddr}}'"); got != want {
		m.Fatalf("%s advertises %s, want %s", m.name, got, want)
	}
}

// noteDaemons returns a check that each machine still runs the same daemon at the same address, with the same containers.
func (r *rig) noteDaemons(machines ...*machine) (requireSame func()) {
	r.Helper()
	const describe = "systemctl show -p MainPID skein; skein info --format '{{.Swarm.NodeAddr}}'"
	requireSameContainers := r.noteContainers(machines...)
	before := map[*machine]string{}
	for _, m := range machines {
		before[m] = m.must(describe)
	}

	return func() {
		r.Helper()
		requireSameContainers()
		for _, m := range machines {
			if now := m.must(describe); now != before[m] {
				r.Errorf("the daemon of %s was %q, and is %q", m.name, before[m], now)
			}
		}
	}
}

// securityGroups forms a cluster in each way that is usual on AWS, and then gives its manager an Elastic IP.
func securityGroups(t *testing.T) {
	for _, test := range []struct {
		name     string
		group    securityGroup
		oneByOne bool
	}{
		{name: "cluster-ports", group: securityGroup{fromMembers: clusterPorts}},
		{name: "one-by-one", group: securityGroup{fromMembers: allPorts}, oneByOne: true},
		{name: "open-to-all", group: securityGroup{fromAnywhere: clusterPorts}, oneByOne: true},
		{name: "all-ports", group: securityGroup{fromMembers: allPorts}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.install()
			aws := r.newCloud("aws")
			a, b := aws.launchTwo(&test.group)

			var said string
			if test.oneByOne {
				r.addMachines(true, a)
				said = r.addMachines(true, b)
			} else {
				said = r.addMachines(true, a, b)
			}
			a.requireAdvertised(a.address)
			b.requireAdvertised(b.address)

			r.deployWithPort()
			r.awaitApp(a.public, b.public)
			r.requireTraffic(encrypted, said, a, "shop_web", 3)

			requireSameDaemons := r.noteDaemons(a, b)
			aws.setPublicAddress(a, elasticIP)
			r.awaitApp(a.public, b.public)

			// The context knows only the former address. These are the manual's commands.
			r.ann("skein context accept skein "+a.login(), true)
			r.addMachines(true, a)
			if labels := a.must("skein node inspect a --format '{{.Spec.Labels}}'"); !strings.Contains(labels, "machine.ssh:"+a.login()) {
				t.Errorf("colleagues do not learn the new login from the labels %s", labels)
			}

			// The job ends only if both nodes still take orders. A node that was down meanwhile has lost its containers.
			r.ann("skein service create -q --name everywhere --mode global-job shop-web true; skein net check", true)
			r.requireOneCluster(a.standing().cluster, a, b)
			requireSameDaemons()
		})
	}
}

// loneMachineBehindNAT is used at its public address, although its node has the private one. Then a machine joins from outside.
func loneMachineBehindNAT(t *testing.T) {
	r := newRig(t)
	r.install()
	aws := r.newCloud("aws")
	group := &securityGroup{fromMembers: clusterPorts}
	a := aws.launch("a", "172.31.0.11", "203.0.113.1", group)

	// AWS hands out the key as a file, which ssh does not find by itself.
	r.ann("mv .ssh/id_ed25519 .ssh/shop.pem", true)
	r.addMachines(false, a)
	r.ann(`printf 'Host 203.0.113.1 d\n  IdentityFile ~/.ssh/shop.pem\n' >.ssh/config`, true)
	r.addMachines(true, a)
	a.requireAdvertised(a.address)

	deployed := r.deployWithPort()
	r.awaitApp(a.public)
	for command, printed := range map[string]string{"deploy": deployed, "status": r.ann("skein status; skein status shop", true)} {
		if !strings.Contains(printed, a.public+":8080") || strings.Contains(printed, a.address+":8080") {
			t.Errorf("%s does not show the published port at %s", command, a.public)
		}
	}

	r.ann("skein user create ci --role read; skein cluster set api.port=2376; skein token create ci --cert-dir ci", true, "tcp://"+a.public+":2376")
	useCertificate := "DOCKER_HOST=tcp://" + a.public + ":2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=ci skein service ls | grep shop_web"
	r.ann(useCertificate, true)

	outsider := r.boot("d", "203.0.113.4")
	requireSameDaemon := r.noteDaemons(a)
	r.ann("skein machine add -y root@d", false, "2377", "security group")
	requireSameDaemon()

	group.fromAnywhere = clusterPorts
	aws.applyRules()
	said := r.ann("skein machine add -y root@d", true)
	a.requireAdvertised(a.public)
	r.requireOneCluster(a.standing().cluster, a, outsider)

	r.ann("skein service scale shop_web=4", true)
	outsider.must("skein ps | grep shop_web")
	r.awaitApp(a.public, outsider.address)
	r.requireTraffic(encrypted, said, a, "shop_web", 4)
	r.ann(useCertificate, true)
}

// outsiders tries to add machines that the nodes' security group keeps out, while the app has visitors.
func outsiders(t *testing.T) {
	r := newRig(t)
	r.install()
	aws := r.newCloud("aws")
	group := &securityGroup{fromMembers: clusterPorts}
	a, b := aws.launchTwo(group)
	r.addMachines(true, a, b)
	r.deployWithPort()
	r.awaitApp(a.public, b.public)

	id := a.standing().cluster
	requireSameDaemons := r.noteDaemons(a, b)
	stopTraffic := r.trafficTo(new(atomic.Int32), a.public, b.public)
	requireRefusal := func(m *machine) {
		t.Helper()
		r.ann("skein machine add -y "+m.login(), false, m.login(), "2377", "security group")
		requireSameDaemons()
		r.requireOneCluster(id, a, b)
	}

	forgotten := aws.launch("d", "172.31.0.14", "203.0.113.4", &securityGroup{fromMembers: clusterPorts})
	requireRefusal(forgotten)

	other := r.newCloud("other")
	far := other.launch("e", "172.31.0.15", "203.0.113.6", &securityGroup{fromAnywhere: clusterPorts})
	requireRefusal(far)

	// A refused connection looks like a neighbour that has no daemon yet: first in one direction, and then in both.
	aws.addStranger(far.address)
	requireRefusal(far)
	other.addStranger(a.address)
	requireRefusal(far)

	// Once the mistake is mended, the same command works.
	forgotten.group = group
	aws.applyRules()
	r.addMachines(true, forgotten)
	forgotten.requireAdvertised(forgotten.address)
	r.requireOneCluster(id, a, b, forgotten)
	requireSameDaemons()
	stopTraffic()
}

// formerClusterBehindNAT has clusters that an earlier release has put on public addresses. They keep those until the user says otherwise.
func formerClusterBehindNAT(t *testing.T) {
	t.Run("second-machine", func(t *testing.T) {
		r := newRig(t)
		a, b := r.newCloud("aws").launchTwo(&securityGroup{fromMembers: allPorts})
		r.foundOnPublicAddresses(a)

		r.followAdvice(r.addMachines(false, b), a.address)
		r.requireOneCluster(a.standing().cluster, a, b)
		r.ann("skein net check", true)
	})

	for name, address := range map[string]string{"to-elastic-ip": elasticIP, "to-private": "172.31.0.11"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			aws := r.newCloud("aws")
			a, b := aws.launchTwo(&securityGroup{fromAnywhere: clusterPorts})
			r.foundOnPublicAddresses(a, b)

			aws.setPublicAddress(a, elasticIP)
			a.await("skein node ls --filter name=b | grep Down")
			r.ann("skein context accept skein "+a.login(), true)
			r.followAdvice(r.addMachines(true, a), address)

			a.requireAdvertised(address)
			r.requireOneCluster(a.standing().cluster, a, b)
			r.annAwaits("skein net check")
		})
	}
}

// foundOnPublicAddresses has the last release make a cluster, upgrades it, and checks that adding its machines again moves none.
func (r *rig) foundOnPublicAddresses(machines ...*machine) {
	r.ann("curl -fsS "+formerURL+"/install.sh | sh -s "+formerURL, true)
	for _, m := range machines {
		// Up to 0.14.0 this was the default. The flag keeps the case when the last release is a later one.
		r.ann(fmt.Sprintf("skein machine add -y --address %s=%s %[1]s", m.login(), m.public), true)
	}

	r.install()
	r.ann("skein upgrade --monitor 2s", true)
	r.addMachines(true, machines...)
	for _, m := range machines {
		m.requireAdvertised(m.public)
	}
}

// followAdvice finds the printed command that gives a node this address, and runs it as it is.
func (r *rig) followAdvice(printed, address string) {
	r.Helper()
	command := regexp.MustCompile(`skein machine add .*--address \S+=` + regexp.QuoteMeta(address) + `\b.*`).FindString(printed)
	if command == "" {
		r.Fatalf("no command with --address and %s was printed", address)
	}
	r.ann(atTerminal(command), true)
}
