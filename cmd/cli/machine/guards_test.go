package machine

import (
	"context"
	"strings"
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

// fixedShell is a machine that always gives the same answers.
type fixedShell struct {
	shell
	nodeID, factLines string
	err               error
}

func (s fixedShell) identify(context.Context) (identity, error) {
	return identity{nodeID: s.nodeID}, s.err
}

func (s fixedShell) facts(context.Context) (facts, error) { return parseFacts(s.factLines), nil }

func TestCheckIsNode(t *testing.T) {
	n := plannerOf("a").nodes[0]
	bare := "hostname=a\naddress=" + n.Status.Addr + "\n"
	installed := bare + "installed=yes\n"
	for name, c := range map[string]struct {
		machine  fixedShell
		accepted bool
	}{
		"the node":        {fixedShell{nodeID: "a"}, true},
		"stopped manager": {fixedShell{factLines: installed, err: errDaemonSilent}, true},
		"another socket":  {fixedShell{factLines: installed + "running=yes", err: errNoSocket}, true},
		"another unit":    {fixedShell{factLines: installed}, true},
		"another node":    {fixedShell{factLines: installed, nodeID: "b"}, false},
		"another name":    {fixedShell{factLines: installed + "hostname=b"}, false},
		"reinstalled":     {fixedShell{factLines: bare}, false},
		"in no cluster":   {fixedShell{factLines: installed + "running=yes"}, false},
	} {
		h := &host{shell: c.machine}
		if err := h.checkIsNode(t.Context(), n); (err == nil) != c.accepted {
			t.Errorf("%s: got %v, want accepted=%v", name, err, c.accepted)
		}
	}
}

func TestIsOnlyNodeOfTarget(t *testing.T) {
	p := plannerOf("A b")
	for nodes, want := range map[string]bool{"": false, "a": false, "a b": false, "b": true, "b removed": true} {
		if got := p.isOnlyNodeOf(backup.Target{Nodes: strings.Fields(nodes)}, p.nodes[1]); got != want {
			t.Errorf("target on %q: got %v", nodes, got)
		}
	}
}

func TestRebootNamesWhatGoesDown(t *testing.T) {
	bound := func(node string, users ...string) volume.Copy {
		return volume.Copy{NodeID: node, Users: users, Bound: true}
	}
	for name, c := range map[string]struct {
		copies []volume.Copy
		want   string
	}{
		"a database":                  {[]volume.Copy{bound("b", "db")}, "tasks of db have their data on b"},
		"two volumes of two services": {[]volume.Copy{bound("b", "db", "cache"), bound("b", "db")}, "tasks of cache, db have"},
		"data on another machine":     {[]volume.Copy{bound("a", "db")}, ""},
		"a service that can move":     {[]volume.Copy{{NodeID: "b", Users: []string{"web"}}}, ""},
	} {
		var pl plan
		warnOfOutages(&pl, plannerOf("A b").nodes[1:], []volume.Volume{{Copies: c.copies}})
		got := strings.Join(pl.summary, "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUnreachedCandidateIsReported(t *testing.T) {
	for nodes, want := range map[string]int{"A B c": 1, "A b c": 1, "A c": 0, "A B c d": 0, "A B -c": 0, "A B home": 0} {
		p := plannerOf(nodes)
		delete(p.hosts, "c")
		delete(p.hosts, "home")
		var pl plan
		p.planRoles(p.nodes, nil, 0).warnOfShortfall(&pl)
		if len(pl.warnings) != want {
			t.Errorf("%q: warnings %q, want %d", nodes, pl.warnings, want)
		}
	}
}
