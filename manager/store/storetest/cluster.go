package storetest

import (
	"encoding/json"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

// NewCluster returns a store with a cluster at the newest feature level, which has the labels.
func NewCluster(t testing.TB, labels map[string]string) *store.Store {
	t.Helper()
	s, _ := New()
	spec, _ := json.Marshal(map[string]any{"Labels": labels})
	Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c1", SpecJson: spec, OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, DataPort: 4789, FeatureLevel: api.FeatureLevel,
	}}})
	return s
}

// Commit applies the changes as one transaction, or ends the test.
func Commit(t testing.TB, s *store.Store, changes ...*api.Change) {
	t.Helper()
	if _, results, err := s.Batch(t.Context(), []*api.Txn{{Changes: changes}}); err != nil || results[0] != nil {
		t.Fatal(err, results)
	}
}
