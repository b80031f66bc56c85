package diagnose

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
)

func TestAdviceOnSitesAndPauses(t *testing.T) {
	type rows = []endpoint.NetStatusRow
	grace := func(nodes int, labels map[string]string) []Finding {
		c := &cluster{nodes: make([]swarm.Node, nodes), labels: func() map[string]string { return labels }}
		return c.checkDownGrace()
	}

	for _, tt := range []struct {
		name    string
		found   []Finding
		advises bool
	}{
		{"near nodes", checkSites(rows{{}, {DelayMillis: 12}}), false},
		{"a far node", checkSites(rows{{}, {DelayMillis: 80}}), true},
		{"it has a site", checkSites(rows{{}, {DelayMillis: 80, Site: "west"}}), false},
		{"no grace", grace(2, nil), true},
		{"one machine", grace(1, nil), false},
		{"a grace of zero", grace(2, map[string]string{"skein.node.down-grace": "0s"}), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if (len(tt.found) > 0) != tt.advises || tt.advises && tt.found[0].Severity != checkup.Advice {
				t.Errorf("found %+v", tt.found)
			}
		})
	}
}
