package storetest

import (
	"cmp"
	"encoding/json"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
)

// NewCluster returns a store with a cluster at the newest feature level, which has the labels.
func NewCluster(t testing.TB, labels map[string]string) *store.Store {
	t.Helper()
	return NewEditedCluster(t, labels, nil)
}

// NewEditedCluster is NewCluster with a log in which edit may change each text that has an encoded reason beside it, and that reason.
func NewEditedCluster(t testing.TB, labels map[string]string, edit func(text, code *string)) *store.Store {
	t.Helper()
	s, l := New()
	l.edit = edit
	PutCluster(t, s, labels)
	return s
}

// PutCluster gives an empty store a cluster at the newest feature level, which has the labels.
func PutCluster(t testing.TB, s *store.Store, labels map[string]string) {
	t.Helper()
	spec, _ := json.Marshal(map[string]any{"Labels": labels})
	Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c1", SpecJson: spec, OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, DataPort: 4789, FeatureLevel: api.FeatureLevel,
	}}})
}

// Commit applies the changes as one transaction, or ends the test.
func Commit(t testing.TB, s *store.Store, changes ...*api.Change) {
	t.Helper()
	if _, results, err := s.Batch(t.Context(), []*api.Txn{{Changes: changes}}); err != nil || results[0] != nil {
		t.Fatal(err, results)
	}
}

func edited(txns []*api.Txn, edit func(text, code *string)) (out []*api.Txn) {
	for _, txn := range txns {
		txn = proto.CloneOf(txn)
		out = append(out, txn)
		for _, c := range txn.Changes {
			if st := cmp.Or(c.GetUpdateStatus(), c.GetPutService().GetUpdateStatus()); st.GetReason() != "" {
				edit(&st.Message, &st.Reason)
			}
			if r := c.GetReportTask(); r.GetReason() != "" {
				edit(&r.Err, &r.Reason)
			}
			for i, code := range c.GetPlaceTasks().GetCodes() {
				if p := c.GetPlaceTasks(); code != "" {
					edit(&p.Refused[i], &p.Codes[i])
				}
			}
		}
	}
	return out
}
