package leases

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestARestoredStateGivesEachLeaseANewID(t *testing.T) {
	s, _ := storetest.New()
	var ids []string
	for _, generation := range []uint64{0, 0, 7, 7} {
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
			Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20,
			FeatureLevel: api.FeatureLevel, Generation: generation,
		}}})
		_, err := s.Update(t.Context(), func(tx store.WriteTx) error {
			tx.Add(Set(tx, "a", "data", Terms{Duration: time.Minute, Witness: "b"})...)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		s.View(func(tx store.ReadTx) { ids = append(ids, leases.Get(tx, key("a", "data")).Value.ID) })
	}
	if ids[0] != ids[1] || ids[1] == ids[2] || ids[2] != ids[3] {
		t.Errorf("the ids are %q, want one for each generation", ids)
	}
}
