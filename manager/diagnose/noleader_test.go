package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/checkup"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func TestANewClusterIsOfferedOnlyWithoutAQuorum(t *testing.T) {
	const off, stopped = "i/o timeout", "connection refused"
	for name, c := range map[string]struct {
		second, third  string // why these managers do not answer
		lostAddress    bool
		first          string
		force, restart bool
	}{
		"all answer":                 {first: "quorum"},
		"a quorum answers":           {third: off, first: "quorum"},
		"two are off":                {second: off, third: off, first: "quorum", force: true},
		"one is only stopped":        {second: stopped, third: off, first: "quorum", force: true, restart: true},
		"another address":            {lostAddress: true, first: "address"},
		"no address, and no answers": {second: off, third: off, lostAddress: true, first: "address"},
	} {
		w := newWorld()
		own := w.reports["a"]
		own.Member.Managers = map[string]string{"a:2377": "", "b:2377": c.second, "c:2377": c.third}
		if c.second == stopped {
			own.Member.StoppedManagers = []string{"b:2377"}
		}
		if c.lostAddress {
			set(own, `{"Member":{"LostAddress":{"Address":"10.0.0.2","Device":"eth0"}}}`)
		}
		w.paths[checkup.Path] = own
		w.paths["/nodes"] = reason.NoLeader.Mark(errkind.Unavailable("no leader: try --force-new-cluster"))

		found := w.doctor(t, true).Findings
		said := fmt.Sprint(found)
		if found[0].Check != c.first || strings.Contains(said, "--force-new-cluster") != c.force || strings.Contains(said, "systemctl restart") != c.restart {
			t.Errorf("%s: %s", name, said)
		}
	}
}
