package machines

import (
	"slices"
	"strings"
	"testing"
)

// largerDisk follows the manual's recipe for moving the state directory, with a service that writes until it is stopped.
func largerDisk(t *testing.T) {
	r := newRig(t)
	r.serveDockerHub()
	a := r.boot("a", "203.0.113.1")
	a.findDockerHub()
	a.must("cd /tmp; curl -fsSO " + releaseURL + "/" + r.deb() + "; apt-get install -y ./" + r.deb())
	a.must("skein swarm init --advertise-addr " + a.address)
	a.must(`mkdir /mnt/large; skein service create -q --name db --stop-signal TERM --mount src=db,dst=/data postgres:17 ` +
		`sh -c 'trap "echo last >>/data/rows; exit" TERM; echo started >>/data/rows; while :; do sleep 0.1; done'`)

	// A copy that is made while the service runs is refused.
	a.must("systemctl stop skein && cd /var/lib && mv skein original && cp -ax original skein && systemctl start --no-block skein")
	a.await("journalctl -u skein | grep 'is a copy'")
	a.must("systemctl stop skein && cd /var/lib && mv skein refused && mv original skein && systemctl start skein")

	steps := r.stepsOf("operate/nodes.md")
	first := slices.IndexFunc(steps, func(s step) bool { return strings.HasPrefix(s.command, "systemctl disable skein") })
	last := slices.IndexFunc(steps, func(s step) bool { return strings.HasPrefix(s.command, "systemctl enable --now skein") })
	if first < 0 || last < first {
		t.Fatal("docs/operate/nodes.md has no recipe")
	}
	for _, s := range steps[first : last+1] {
		if s.command == "reboot" {
			a.rebootUntil("systemctl is-active multi-user.target")
			// The new disk. This machine's root is an overlay, which cannot hold the layers of containers.
			a.must("mkdir /var/lib/large && mount --bind /var/lib/large /mnt/large")
		} else {
			a.must(s.command)
		}
	}

	// The original must no longer be needed.
	a.must("rm -r /var/lib/skein.old")
	a.await(`[ "$(xargs </mnt/large/skein/engine/volumes/db/_data/rows)" = "started last started" ]`)
	a.await("skein exec db -- grep last /data/rows")
	a.must("systemctl restart skein && skein run --rm postgres:17 true")
	a.must(`mkdir /tmp/app; printf 'FROM postgres:17\nRUN touch /built\n' >/tmp/app/Dockerfile; skein build -t app /tmp/app`)
}
