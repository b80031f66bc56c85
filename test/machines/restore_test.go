package machines

import (
	"strings"
	"testing"
)

// restoreFromLaptop loses the only manager a with a volume. The worker b survives behind ufw, and d is the new machine.
func restoreFromLaptop(t *testing.T) {
	r := newRig(t)
	r.install()
	a, b, d := r.boot("a", "203.0.113.1"), r.boot("b", "203.0.113.2"), r.boot("d", "203.0.113.4")
	b.must("ufw allow ssh; ufw --force enable")
	d.must("ufw allow ssh; ufw --force enable")
	r.writeApp()
	r.ann(`skein machine add -y root@a root@b; skein build -q -t app shop
		skein service create -q --name web -p 8080:8080 --mount src=uploads,dst=/v --constraint node.hostname==b app
		skein service create -q --name db --mount src=orders,dst=/v --constraint node.hostname!=b app
		skein exec db -- sh -c 'echo 42 >/v/n'`, true)
	r.annAwaits("skein volume ls --cluster | grep orders")
	r.ann(`skein swarm recovery-key recovery.key; mkdir backups; skein swarm backup --recovery-key recovery.key backups
		skein volume backup orders orders.tar`, true)
	container := b.must("skein ps -q")

	const unconfirmed = "skein machine restore -y --recovery-key recovery.key backups root@d </dev/null"
	const restore = unconfirmed + " --confirm-off a"
	r.ann(restore, false, "still answers")
	a.must("systemctl stop skein")
	r.ann(restore, false, "is not gone")
	a.must("systemctl start skein; systemctl stop ssh")
	r.ann(restore, false, "still reaches")
	a.powerOff()
	r.ann(unconfirmed, false, "--confirm-off a")
	d.must("! command -v skein")
	b.must("! ufw status | grep -F 203.0.113.4")

	r.interrupt(restore, "restoring")
	r.interrupt(restore, "to reconnect")
	said := r.ann(restore, true, "orders")
	if strings.Contains(said, "uploads") {
		t.Error("the survivor's volume is said to need restoring")
	}
	const list = "skein machine ls --format '{{.Description.Hostname}} {{.Spec.Role}} {{.Status.State}}' | sort | xargs"
	if nodes := r.ann(list, true); nodes != "b worker ready d manager ready" {
		t.Errorf("the context leads to the nodes %q", nodes)
	}
	if now := b.must("skein ps -q"); now != container {
		t.Errorf("the survivor had the container %q, and has %q", container, now)
	}
	r.requireEncryptedRequests("d")
	b.must("ufw status | grep -F 203.0.113.4 && ! ufw status | grep -Fw 203.0.113.1")
	key := r.ann("tail -n 1 recovery.key", true)
	for _, m := range []*machine{b, d} {
		if files, _ := m.try("grep -rlsF -D skip " + key + " /etc /root /tmp /var/tmp /var/log /var/lib/skein"); files != "" {
			t.Errorf("%s has the recovery key in %s", m.name, files)
		}
	}

	r.ann("skein volume restore orders orders.tar", true)
	r.annAwaits("skein exec db -- cat /v/n | grep -x 42")
	if said := r.ann(restore, true); strings.Contains(said, "orders") {
		t.Error("a restored volume is said to need restoring")
	}

	r.restartManagerAndCutPower(d, b)
	r.annAwaits("skein exec db -- cat /v/n | grep -x 42")
}
