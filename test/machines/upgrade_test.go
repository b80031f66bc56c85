package machines

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

const formerURL = releaseURL + "/former"

var former = flag.String("former", filepath.Join(os.Getenv("SKEIN_FORMER_RELEASE"), "skein"), "with -long: the binary of the release to upgrade from")

// packageFormer makes a release of that binary.
func packageFormer(dir string) error {
	program, err := os.ReadFile(*former)
	if err != nil {
		return fmt.Errorf("needs -former, or SKEIN_FORMER_RELEASE, which test/run sets with -long: %w", err)
	}
	binary := filepath.Join(dir, "skein-former")
	if err := os.WriteFile(binary, program, 0o755); err != nil {
		return err
	}
	return makeRelease(dir, "skein-former", "dist/former")
}

func (r *rig) formerVersion() string {
	version, err := versionOfBinary(*former)
	r.check(err)
	return version
}

// upgradeFromFormer has the former release make an encrypted cluster and its context, and upgrades both under traffic.
func upgradeFromFormer(t *testing.T) {
	r := newRig(t)
	a, b, c := r.three()
	r.writeApp()
	r.ann("curl -fsS "+formerURL+"/install.sh | sh -s "+formerURL+"; skein --version", true, r.formerVersion())
	r.ann("skein machine add -y root@a root@b root@c", true)
	r.ann(`cd shop; echo '    ports: ["8080:8080"]' >>compose.yaml; echo y | script -qec 'skein deploy' /dev/null`, true)
	r.healthy()
	r.requireEncryptedRequests("a")
	nodes := []*machine{a, b, c}
	requireSameContainers := r.noteContainers(nodes...)
	stopTraffic := r.traffic(new(atomic.Int32))
	r.install()

	// The name b leads to another node, so nothing may be installed anywhere.
	r.ann(`printf 'Host b\nHostName 203.0.113.1\n' >.ssh/config; skein upgrade`, false, "node b")
	r.ann(`rm .ssh/config; skein upgrade --ssh 'ssh -l root -o HostName=203.0.113.1'`, false, "node b")
	for _, m := range nodes {
		m.must("skein --version | grep -F " + r.formerVersion())
	}

	r.interrupt("skein upgrade", "2 of 3")
	r.ann("skein upgrade", true)
	stopTraffic()
	version := r.ann("skein --version | cut -d' ' -f3", true)
	for _, m := range nodes {
		if runs := m.must("skein info --format '{{.ServerVersion}}' | sed 's/.*+skein.//'"); runs != version {
			t.Errorf("%s runs version %s, want %s", m.name, runs, version)
		}
	}
	r.requireEncryptedRequests("a")
	requireSameContainers()

	// The way back also works for a manager whose daemon does not run.
	b.must("systemctl stop skein")
	r.ann("skein upgrade --monitor 2s --node b "+formerURL, true)
	b.must("skein info --format '{{.ServerVersion}}' | grep -F " + r.formerVersion())
}

// slowUpgrade has a machine whose daemon needs 20 s to start, as a small or busy one may.
func slowUpgrade(t *testing.T) {
	r := newRig(t)
	a, b, c := r.three()
	r.writeApp()
	r.install()
	r.ann("skein machine add -y root@a root@b root@c; cd shop; "+atTerminal("skein deploy"), true)
	r.healthy()
	c.must(`printf '[Service]\nExecStartPre=/bin/sleep 20\n' | install -D -m 644 /dev/stdin /etc/systemd/system/skein.service.d/slow.conf
		systemctl daemon-reload`)
	requireSameContainers := r.noteContainers(a, b, c)
	r.ann("skein upgrade --monitor 2s "+nextReleaseURL, true)
	r.ann("skein node inspect a b c >nodes && ! grep -e down-grace -e machine.upgrading nodes", true)
	r.healthy()
	requireSameContainers()
}

// noteContainers returns a check that each machine still runs the containers that it runs now, and no others.
func (r *rig) noteContainers(machines ...*machine) (requireSame func()) {
	r.Helper()
	const listContainers = "skein ps -q | sort"
	before := map[*machine]string{}
	for _, m := range machines {
		before[m] = m.must(listContainers + " | grep .")
	}
	return func() {
		r.Helper()
		for _, m := range machines {
			if now := m.must(listContainers); now != before[m] {
				r.Errorf("%s had the containers %q, and has %q", m.name, before[m], now)
			}
		}
	}
}

// interrupt kills a command on the laptop as soon as it has printed a text.
func (r *rig) interrupt(command, text string) {
	r.Helper()
	r.ann(": >said; "+command+" >said 2>&1 & until grep -qF "+quote(text)+" said || ! kill -0 $!; do sleep 0.05; done; cat said; kill -KILL $!", true)
}

// requireEncryptedRequests has a machine call its own published port, which spreads the requests over the nodes.
func (r *rig) requireEncryptedRequests(from string) {
	r.Helper()
	const marker = "readable-on-the-wire"
	seen := r.capture(marker, func() {
		r.ann("ssh root@"+from+" 'for i in $(seq 20); do curl -fsSo /dev/null -m 20 http://"+from+":8080/?"+marker+" || exit; done'", true)
	})
	if seen.readable > 0 || seen.wireGuard == 0 {
		r.Errorf("the traffic between the nodes is not encrypted: %+v", seen)
	}
}
