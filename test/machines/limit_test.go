package machines

import (
	"strconv"
	"strings"
	"testing"
)

// limitedLogins manages a machine of the former release behind "ufw limit", which refuses the sixth connection within 30 s.
func limitedLogins(t *testing.T) {
	r := newRig(t)
	a := r.boot("a", "203.0.113.1")
	r.writeApp()
	r.ann("curl -fsS "+formerURL+"/install.sh | sh -s "+formerURL+"; skein machine add -y root@a", true)
	r.install()
	a.must("ufw limit ssh; ufw --force enable; sed -i '1i echo Welcome to a' /root/.bashrc")

	for _, command := range []string{"cd shop; echo y | script -qec 'skein deploy' /dev/null", "skein upgrade --monitor 2s", "skein status"} {
		before := r.acceptedLogins(a)
		r.ann(command, true)
		if logins := r.acceptedLogins(a) - before; logins != 1 {
			t.Errorf("%s logged in %d times, want once", command, logins)
		}
	}
	a.must("skein info --format '{{.ServerVersion}}' | grep -vF " + r.formerVersion())

	const startOfInit = "cut -d' ' -f22 /proc/1/stat"
	started := a.must(startOfInit)
	r.ann("skein machine reboot -y a", true)
	if a.must(startOfInit) == started {
		t.Error("the machine has not rebooted")
	}
	// This proves that the limit is in force.
	r.ann("for i in $(seq 8); do (: >/dev/tcp/a/22) || exit; done", false, "Connection refused")
}

func (r *rig) acceptedLogins(m *machine) int {
	r.Helper()
	count, err := strconv.Atoi(strings.TrimSpace(m.must("journalctl --sync; journalctl -t sshd | grep -c Accepted")))
	r.check(err)
	return count
}
