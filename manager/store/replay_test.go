package store_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/snapshot"
	"skein/manager/store"
)

func TestStateFromBeforeTheFirstRelease(t *testing.T) {
	for _, tt := range []struct {
		name      string
		level     uint32
		cluster   *api.ClusterRecord
		isRefused bool
	}{
		{name: "an empty store of an earlier release", level: 1},
		{name: "a cluster that names no level", level: 1, cluster: &api.ClusterRecord{Id: "c1"}, isRefused: true},
		{name: "the last level before a release", level: 3, cluster: &api.ClusterRecord{Id: "c1", FeatureLevel: 3}, isRefused: true},
		{name: "the first release", level: 4, cluster: &api.ClusterRecord{Id: "c1", FeatureLevel: 4}},
	} {
		check := func(t *testing.T, s *store.Store, err error) {
			t.Helper()
			if !tt.isRefused {
				if err != nil {
					t.Fatal(err)
				}
				return
			}

			if _, stops := errors.AsType[*store.LevelError](err); !stops || !strings.Contains(err.Error(), "before the first release") {
				t.Errorf("got %v, want a LevelError that names the cause", err)
			}
			if s.Version() != 0 {
				t.Errorf("the store is at version %d", s.Version())
			}
		}

		t.Run(tt.name+"/log", func(t *testing.T) {
			txn := &api.Txn{}
			if tt.cluster != nil {
				txn.Changes = []*api.Change{putCluster(tt.cluster)}
			}
			entry, err := proto.Marshal(&api.Entry{Format: api.FormatV1, Level: tt.level, Txns: []*api.Txn{txn}})
			if err != nil {
				t.Fatal(err)
			}

			s := store.New(nil)
			check(t, s, errors.Join(s.Apply(1, entry)...))
		})

		t.Run(tt.name+"/snapshot", func(t *testing.T) {
			var written bytes.Buffer
			w := snapshot.NewWriter(&written)
			w.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Header{Header: &api.SnapshotHeader{Format: api.FormatV1, Level: tt.level, Index: 1}}})
			if tt.cluster != nil {
				w.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Cluster{Cluster: tt.cluster}})
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}

			s := store.New(nil)
			check(t, s, s.Restore(&written))
		})
	}
}
