package recovery

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestARecoveryRaisesTheLevelToTheMinimum(t *testing.T) {
	const firstRelease = 4

	for _, tt := range []struct {
		name        string
		level, want uint32
	}{
		{name: "the first release", level: firstRelease, want: api.MinLevel},
		{name: "the previous release", level: api.MinLevel, want: api.MinLevel},
		{name: "this release", level: api.FeatureLevel, want: api.FeatureLevel},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, _ := storetest.New()
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
				Id: "c1", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", OverlayBits: 20, FeatureLevel: tt.level,
			}}})

			_, err := s.Update(t.Context(), func(tx store.WriteTx) error {
				settle(tx, Self{NodeID: api.NewID(), Hostname: "n1"}, time.Now())
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}

			if got := s.Level(); got != tt.want {
				t.Errorf("the level is %d, want %d", got, tt.want)
			}
		})
	}
}
