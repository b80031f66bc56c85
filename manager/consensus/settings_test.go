package consensus

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"skein/manager/api"
)

func TestSettingsOfTheSpec(t *testing.T) {
	m := newHub().bootstrapped(t, "m1")
	cluster := &api.ClusterRecord{Id: "c1"}
	cluster.SpecJson = []byte(`{"Raft":{"SnapshotInterval":50,"LogEntriesForSlowFollowers":20,"KeepOldSnapshots":2}}`)
	txns := []*api.Txn{{Changes: []*api.Change{{Kind: &api.Change_PutCluster{PutCluster: cluster}}}}}
	for i := range 5 {
		if _, _, err := m.store.Batch(within(t), txns); err != nil {
			t.Fatal(err)
		}
		if err := m.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		txns = []*api.Txn{node(fmt.Sprint("n", i))}
	}
	if kept, err := os.ReadDir(filepath.Join(m.dir, "snapshots")); len(kept) != 3 {
		t.Errorf("%d snapshots are kept (%v), want the newest and 2", len(kept), err)
	}
	if err := m.applySettings(); err != nil {
		t.Fatal(err)
	}
	if c := m.raft.ReloadableConfig(); c.SnapshotThreshold != 50 || c.TrailingLogs != 20 {
		t.Errorf("raft has %+v", c)
	}
}
