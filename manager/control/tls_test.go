package control

import (
	"crypto/sha256"
	"encoding/pem"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/carotation"
	"skein/manager/auth/ca"
	"skein/manager/loop"
	"skein/manager/store"
)

// rotationView is all that the keeper reads of a store.
type rotationView struct {
	store.ReadTx
	cluster *store.Cluster
	node    *store.Node
}

func (v rotationView) Cluster() *store.Cluster { return v.cluster }
func (v rotationView) Nodes() []*store.Node    { return []*store.Node{v.node} }

func TestClientsAndKeeperAwaitTheSameNodes(t *testing.T) {
	now := time.Now()
	newRoot := func() []byte {
		root, err := ca.NewRoot("cluster", now)
		if err != nil {
			t.Fatal(err)
		}
		return root.CertPEM()
	}
	old, next, abandoned := newRoot(), newRoot(), newRoot()

	reported := func(issuer []byte, trusted ...[]byte) *api.NodeTLS {
		tls := &api.NodeTLS{}
		tls.IssuerSubject, tls.IssuerKey = ca.Issuer(&store.Cluster{CaCertPem: issuer})
		for _, root := range trusted {
			block, _ := pem.Decode(root)
			sum := sha256.Sum256(block.Bytes)
			tls.Trust = append(tls.Trust, sum[:])
		}
		return tls
	}

	cluster := &store.Cluster{
		Meta: &api.Meta{Updated: now.UnixNano()}, SpecJson: []byte("{}"), CaCertPem: old,
		Rotation: &api.RootRotation{CertPem: next, Started: now.UnixNano(), Until: now.Add(time.Hour).UnixNano()},
	}
	shownCluster, err := clusterObject(cluster)
	if err != nil {
		t.Fatal(err)
	}

	tests := []struct {
		name   string
		tls    *api.NodeTLS
		joined time.Duration // after the rotation began
		want   bool
	}{
		{name: "knows only the old root", tls: reported(old, old), want: true},
		{name: "has not renewed", tls: reported(old, old, next), want: true},
		{name: "does not trust the new root", tls: reported(next, old), want: true},
		{name: "followed an abandoned rotation", tls: reported(abandoned, old, abandoned), want: true},
		{name: "has rotated", tls: reported(next, old, next)},
		{name: "joined before, and never connected", joined: -time.Minute, want: true},
		{name: "joined since", joined: time.Minute},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			node := &store.Node{Meta: &api.Meta{Created: now.Add(test.joined).UnixNano()}, Tls: test.tls}
			changes, _ := ca.NewKeeper().Step(rotationView{cluster: cluster, node: node}, loop.Keys{}, now)
			if waits := len(changes) == 0; waits != test.want {
				t.Errorf("the keeper waits: %v, want %v", waits, test.want)
			}

			shown := swarm.Node{Meta: meta(node.Meta), Description: swarm.NodeDescription{TLSInfo: nodeTLS(cluster, node.Tls)}}
			if named := len(carotation.Awaited(shownCluster.ClusterInfo, []swarm.Node{shown})) > 0; named != test.want {
				t.Errorf("clients name the node: %v, want %v", named, test.want)
			}
		})
	}
}
