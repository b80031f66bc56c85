package routes

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

var nodeA, nodeB, serviceID = api.NewID(), api.NewID(), api.NewID()

// leading has two nodes, and a service with a route.
func leading(t *testing.T) (p *Proxies, depose func()) {
	s := storetest.NewCluster(t, nil)
	for _, n := range []*api.NodeRecord{
		{Id: nodeA, Hostname: "a", FeatureLevel: api.FeatureLevel}, {Id: nodeB, Hostname: "b", FeatureLevel: api.FeatureLevel},
	} {
		n.Role, n.Availability, n.Status = api.RoleWorker, "active", &api.NodeStatus{State: "ready"}
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: n}})
	}
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: serviceID, SpecJson: []byte(`{"Name":"web","Labels":{"skein.routes":"a.test"}}`)}}})
	p = New(feature.Env{Store: s})
	ctx, cancel := context.WithCancel(t.Context())
	go p.lead(ctx)
	synctest.Wait()
	return p, cancel
}

func TestCertificatesAreDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, depose := leading(t)
		ended, delivered := make(chan error, 2), make(chan error, 1)
		follow := func(node string, has map[string]uint64) {
			for {
				changes, err := p.FollowCertificates(t.Context(), &api.CertificateVersions{NodeId: node, Versions: has})
				if err != nil {
					ended <- err
					return
				}
				if len(changes.Set) > 2 {
					t.Errorf("%d large documents in one answer", len(changes.Set))
				}
				for _, d := range changes.Set {
					has[d.Id] = d.Meta.Version
				}
				for _, id := range changes.Removed {
					delete(has, id)
				}
			}
		}
		a, b := map[string]uint64{}, map[string]uint64{routestate.Challenges.ID("gone"): 1}
		go follow(nodeA, a)
		for i := range 3 {
			synctest.Wait()
			storetest.Commit(t, p.env.Store, routestate.Certificates.Put(fmt.Sprint(i), route.Certificate{Chain: make([]byte, followBytes/2)}), routestate.Splits.Put("x", route.Split{}))
		}
		go func() { delivered <- p.Delivered(t.Context()) }()
		if synctest.Wait(); len(delivered) > 0 || len(a) != 3 {
			t.Errorf("delivered without node b, or node a has %v", a)
		}
		go follow(nodeB, b)
		if synctest.Wait(); len(delivered) == 0 || <-delivered != nil || len(b) != 3 {
			t.Errorf("not delivered, or node b has %v", b)
		}
		if depose(); !errdefs.IsUnavailable(<-ended) {
			t.Error("nodes are not sent on to the next leader")
		}
	})
}

func TestReportsAreAddedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		counts := route.ServiceReport{Held: 1, Revisions: map[uint64]route.Counters{1: {Requests: 2}, 9: {Requests: 1}}}
		b, _ := json.Marshal(route.Report{Services: map[string]route.ServiceReport{serviceID: counts, "gone": counts}, Problems: []string{"port 80 is taken"}})
		for _, step := range []struct {
			after      time.Duration
			node, want string
		}{{0, nodeA, "false 3 2 1"}, {0, nodeB, "true 6 4 2"}, {reportLife, nodeB, "false 9 6 1"}, {0, nodeA, "true 12 8 2"}} {
			time.Sleep(step.after)
			held := p.Held()
			if _, err := p.ReportProxy(t.Context(), &api.ProxyReport{NodeId: step.node, Json: b}); err != nil {
				t.Fatal(err)
			}
			<-held
			sum := p.Traffic(serviceID)
			if got := fmt.Sprint(sum.Complete, sum.Total.Requests, sum.Revisions[1].Requests, sum.Held); got != step.want || len(sum.Revisions) != 1 {
				t.Errorf("got %s and %d revisions, want %s and 1", got, len(sum.Revisions), step.want)
			}
		}
		list, _ := p.list(t.Context(), feature.Request{})
		if got, want := fmt.Sprint(list[0].Problems), "[a, b: port 80 is taken]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
