package machine

import (
	"context"
	"strings"
	"testing"

	"skein/manager/api/backup"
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
