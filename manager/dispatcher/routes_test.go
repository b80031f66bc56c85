package dispatcher

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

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
			if r := routesOf(tx, tx.Service(service)); fmt.Sprint(r.ports) != step.want || !strings.Contains(string(r.json), `"Percent":10`) {
				t.Errorf("%+v: got %v and %s", step, r.ports, r.json)
			}
		})
	}
}
