package standbys

import (
	"testing"

	"skein/manager/api"
)

func TestMoveEndsIfItsTargetIsDrained(t *testing.T) {
	for availability, goesOn := range map[string]bool{"active": true, "pause": true, "drain": false} {
		c := newProtectedCluster(t)
		var m *move
		c.change("data", func(set *volumeSet, source primary) { m = newMove(source, set.tx.Node("b")) })
		c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "b", Hostname: "b", Meta: m.to.Meta, Availability: availability}}})
		c.change("data", func(set *volumeSet, _ primary) {
			if err := set.checkTarget(m); (err == nil) != goesOn {
				t.Errorf("%s: %v", availability, err)
			}
		})
	}
}
