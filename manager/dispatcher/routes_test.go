package dispatcher

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
	"skein/manager/store/updatestate"
)

func TestRoutesCarryTheSplitOfARecall(t *testing.T) {
	s, service := storetest.NewCluster(t, nil), api.NewID()
	spec := []byte(`{"Name":"web","Labels":{"skein.routes":"a.test"},"TaskTemplate":{"ContainerSpec":{"Image":"v1"}}}`)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: service, SpecJson: spec}}})
	recall := route.Split{Revisions: []uint64{2}, Percent: 50, Recall: true}
	canary := route.Split{Revisions: []uint64{3}, Percent: 10}
	for _, step := range []struct {
		name   string
		change *api.Change
		want   *route.Split
	}{
		{"old tasks are recalled", updatestate.SetRecall(service, &recall), &recall},
		{"a canary begins", splits.Put(service, canary), &canary},
		{"the canary ends", splits.Delete(service), &recall},
		{"the recall ends", updatestate.SetRecall(service, nil), nil},
	} {
		storetest.Commit(t, s, step.change)
		s.View(func(tx store.ReadTx) {
			var got route.Service
			err := json.Unmarshal(routesOf(tx, tx.Service(service), &sharedByRoutes{}).json, &got)
			if err != nil || !reflect.DeepEqual(got.Split, step.want) {
				t.Errorf("%s: got %+v and %v, want %+v", step.name, got.Split, err, step.want)
			}
		})
	}
}

func TestNodesAreSentTheTimeoutOfScripts(t *testing.T) {
	s, service := storetest.NewCluster(t, nil), api.NewID()
	spec := []byte(`{"Name":"web","Labels":{"skein.routes":"a.test","skein.routes.max-concurrency":"4"},"TaskTemplate":{"ContainerSpec":{"Image":"v1"}}}`)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: service, SpecJson: spec}}})

	s.View(func(tx store.ReadTx) {
		var got route.Service
		err := json.Unmarshal(routesOf(tx, tx.Service(service), &sharedByRoutes{}).json, &got)
		if err != nil || got.Routes[0].ScriptQueueTimeout <= got.Routes[0].QueueTimeout {
			t.Errorf("got %+v and %v", got.Routes, err)
		}
	})
}

func TestRoutePortsFollowTheTemplate(t *testing.T) {
	s, service := storetest.NewCluster(t, nil), api.NewID()
	storetest.Commit(t, s, splits.Put(service, route.Split{Percent: 10}))
	for _, step := range []struct{ image, routes, want string }{
		{"v1", "a.test", "map[1:[80]]"},
		{"v1", "a.test:81", "map[1:[81] 2:[81]]"},
		{"v2", "b.test:9,a.test:82", "map[2:[9 81] 3:[9 82]]"},
	} {
		spec := fmt.Appendf(nil, `{"Name":"web","Labels":{"skein.routes":%q},"TaskTemplate":{"ContainerSpec":{"Image":%q}}}`, step.routes, step.image)
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: service, SpecJson: spec}}})
		s.View(func(tx store.ReadTx) {
			if r := routesOf(tx, tx.Service(service), &sharedByRoutes{}); fmt.Sprint(r.ports) != step.want || !strings.Contains(string(r.json), `"Percent":10`) {
				t.Errorf("%+v: got %v and %s", step, r.ports, r.json)
			}
		})
	}
}

func TestRoutesFollowTheCluster(t *testing.T) {
	s, sp := storetest.NewCluster(t, nil), newSpread()
	web := &api.ServiceRecord{Id: api.NewID(), SpecJson: []byte(`{"Name":"web","Labels":{"skein.routes":"a.test"}}`)}
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: web}})

	var cluster *api.ClusterRecord
	s.View(func(tx store.ReadTx) {
		sp.setRoutes(tx, web.Id)
		cluster = proto.CloneOf(tx.Cluster())
	})

	cluster.SpecJson = []byte(`{"Labels":{"skein.routes.trusted-proxies":"10.0.0.1"}}`)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
	storetest.Commit(t, s, routestate.ACMESwitch.Put(routestate.ACMEName, struct{ Enabled bool }{true}))
	s.View(func(tx store.ReadTx) {
		var x dirty
		sp.refreshShared(tx, &x)
		for _, id := range x.keys[store.KindService] {
			sp.setRoutes(tx, id)
		}
	})

	var record struct{ ClusterProxies []string }
	if err := json.Unmarshal(sp.routes[web.Id].json, &record); err != nil || fmt.Sprint(record.ClusterProxies) != "[10.0.0.1/32]" {
		t.Errorf("the route trusts %v: %v", record.ClusterProxies, err)
	}
	if !strings.Contains(string(sp.routes[web.Id].json), `"OrdersCertificates":true`) {
		t.Errorf("the route does not know that ACME is on: %s", sp.routes[web.Id].json)
	}
}

func TestRoutesNameFormerVersions(t *testing.T) {
	const spec = `{"Name":"web","Labels":{"skein.routes":%q},"Mode":{"Replicated":{"Replicas":%d}},"TaskTemplate":{"ContainerSpec":{"Image":%q}}}`
	for _, tc := range []struct {
		name string
		next string
		want map[uint64]uint64
	}{
		{"scaled", fmt.Sprintf(spec, "a.test", 3, "v1"), nil},
		{"another label", fmt.Sprintf(spec, "b.test", 1, "v1"), nil},
		{"another image", fmt.Sprintf(spec, "a.test", 1, "v2"), map[uint64]uint64{1: 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, service := storetest.NewCluster(t, nil), api.NewID()
			for _, text := range []string{fmt.Sprintf(spec, "a.test", 1, "v1"), tc.next} {
				storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: service, SpecJson: []byte(text)}}})
			}

			s.View(func(tx store.ReadTx) {
				var got struct{ FormerVersions map[uint64]uint64 }
				err := json.Unmarshal(routesOf(tx, tx.Service(service), &sharedByRoutes{}).json, &got)
				if err != nil || !reflect.DeepEqual(got.FormerVersions, tc.want) {
					t.Errorf("got %v and %v, want %v", got.FormerVersions, err, tc.want)
				}
			})
		})
	}
}
