package routes

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

func labelled(value string) map[string]string { return map[string]string{route.LabelNodes: value} }

func changeNode(t *testing.T, s *store.Store, id string, change func(*api.NodeRecord)) {
	var n *api.NodeRecord
	s.View(func(tx store.ReadTx) { n = proto.CloneOf(tx.Node(id)) })
	change(n)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: n}})
}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %q in it", got, want)
	}
}

func TestExcludedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		s := p.env.Store
		shown := func() string {
			list, _ := p.list(t.Context(), feature.Request{})
			return fmt.Sprintf("%q %v", list[0].ServedOn, list[0].Problems)
		}
		storetest.Commit(t, s, routestate.Certificates.Put("key", route.Certificate{}))
		first, _ := p.FollowCertificates(t.Context(), &api.CertificateVersions{NodeId: nodeA})
		has := map[string]uint64{first.Set[0].Id: first.Set[0].Meta.Version}
		go func() {
			_, _ = p.FollowCertificates(t.Context(), &api.CertificateVersions{NodeId: nodeA, Versions: has})
		}()
		delivered := make(chan error, 1)
		go func() { delivered <- p.Delivered(t.Context()) }()
		if synctest.Wait(); len(delivered) > 0 {
			t.Error("delivered without node b")
		}
		wantText(t, shown(), `""`)

		changeNode(t, s, nodeB, func(n *api.NodeRecord) { n.Labels = labelled("off") })
		wantText(t, <-delivered, "<nil>")
		wantText(t, shown(), `"a" []`)
		for _, has := range []map[string]uint64{has, nil} {
			if got, err := p.FollowCertificates(t.Context(), &api.CertificateVersions{NodeId: nodeB, Versions: has}); err != nil || len(got.Set) > 0 || len(got.Removed) != len(has) {
				t.Errorf("node b has %v and gets %v, %v", has, got, err)
			}
		}

		var c *api.ClusterRecord
		s.View(func(tx store.ReadTx) { c = proto.CloneOf(tx.Cluster()) })
		c.SpecJson, _ = json.Marshal(swarm.Spec{Annotations: swarm.Annotations{Labels: labelled("off")}})
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
		wantText(t, shown(), "no ready node serves routes")
		changeNode(t, s, nodeB, func(n *api.NodeRecord) { n.Labels = labelled("on") })
		wantText(t, shown(), `"b"`)
	})
}
