package encryption

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestStageAndJoin(t *testing.T) {
	for _, tt := range []struct {
		name, labels string
		encrypted    bool
		want         api.Encryption
		refusesJoin  bool
	}{
		{name: "encrypted without a label", encrypted: true, want: api.Encryption_ON, refusesJoin: true},
		{name: "plain without a label", want: api.Encryption_OFF},
		{name: "turned on", labels: `"skein.encryption":"on"`, want: api.Encryption_STARTING, refusesJoin: true},
		{name: "turned off", labels: `"skein.encryption":"off"`, encrypted: true, want: api.Encryption_STOPPING},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			var cluster *api.ClusterRecord
			s.View(func(tx store.ReadTx) { cluster = proto.CloneOf(tx.Cluster()) })
			cluster.Encrypted = tt.encrypted
			cluster.SpecJson = []byte(`{"Labels":{` + tt.labels + `}}`)
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})

			s.View(func(tx store.ReadTx) {
				if got := Of(tx); got != tt.want {
					t.Errorf("got %v, want %v", got, tt.want)
				}
				if err := CheckJoin(tx, "n1", false); (err != nil) != tt.refusesJoin {
					t.Errorf("a node without WireGuard: %v", err)
				}
				if err := CheckJoin(tx, "n1", true); err != nil {
					t.Errorf("a node with WireGuard: %v", err)
				}
			})
		})
	}
}

func TestWhenAPublicNodeStartsEncryptionInAnOlderCluster(t *testing.T) {
	able := &api.NodeCrypt{AllTraffic: true}
	for _, tt := range []struct {
		name  string
		level uint32
		crypt *api.NodeCrypt
		want  api.Encryption
	}{
		{name: "it can encrypt", level: api.FeatureLevel, crypt: able, want: api.Encryption_STARTING},
		{name: "it runs the previous release", level: api.MinLevel, crypt: able, want: api.Encryption_STARTING},
		{name: "it is too old to get the keys", level: api.MinLevel - 1, crypt: able, want: api.Encryption_OFF},
		{name: "it has not reported yet", level: api.FeatureLevel, want: api.Encryption_OFF},
		{name: "it lacks WireGuard", level: api.FeatureLevel, crypt: &api.NodeCrypt{AllTraffic: true, Err: "no module"}, want: api.Encryption_OFF},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			var cluster *api.ClusterRecord
			s.View(func(tx store.ReadTx) { cluster = proto.CloneOf(tx.Cluster()) })
			cluster.EncryptIfPublic = true
			node := &api.NodeRecord{Id: "n1", UnderlayAddr: "192.0.2.1", FeatureLevel: tt.level, Crypt: tt.crypt}
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}}, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})

			s.View(func(tx store.ReadTx) {
				if got := Of(tx); got != tt.want {
					t.Errorf("got %v, want %v", got, tt.want)
				}
			})
		})
	}
}
