package apps

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/hostaddr"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestRoutesThatLeadNowhere(t *testing.T) {
	const (
		site      = `"skein.routes.0.host":"a.test"`
		secure    = site + `,"skein.routes.0.https":"always"`
		sameStack = `"` + api.StackLabel + `":"shop"`
		port80    = `{"Protocol":"tcp","PublishedPort":80,"TargetPort":80}`
		port443   = `{"Protocol":"tcp","PublishedPort":443,"TargetPort":443}`
	)
	oneAddress := fmt.Sprintf(`%q:"127.0.0.1"`, hostaddr.Key(swarm.PortConfig{Protocol: "tcp", PublishedPort: 80, TargetPort: 80}))
	put := func(name string, replicas int, labels, port string) *api.Change {
		spec := fmt.Appendf(nil, `{"Name":%q,"Mode":{"Replicated":{"Replicas":%d}},"Labels":{%s},"EndpointSpec":{"Ports":[%s]},"TaskTemplate":{"ContainerSpec":{}}}`,
			name, replicas, labels, port)
		return &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "id-" + name, SpecJson: spec}}}
	}
	for name, test := range map[string]struct {
		replicas               int
		labels                 string
		otherLabels, otherPort string
		want                   string
		unserved               int
	}{
		"zero":                     {0, site, "", "", "down no-replica", 1},
		"zero without a route":     {0, `"a":"b"`, "", "", "healthy", 0},
		"zero in maintenance":      {0, site + `,"skein.routes.0.maintenance":"on"`, "", "", "degraded no-replica", 0},
		"zero below maintenance":   {0, site + `,"skein.routes.0.path":"/api"`, site + `,"skein.routes.0.maintenance":"on"`, "", "degraded no-replica", 0},
		"zero with a redirect":     {0, site + `,"skein.routes.0.redirect":"b.test"`, "", "", "healthy", 0},
		"zero by autoscaling":      {0, site + `,"skein.autoscale.min":"0","skein.autoscale.max":"2"`, "", "", "healthy", 0},
		"zero behind an older one": {0, site, site + "," + sameStack, "", "healthy", 0},
		"port 80 is taken":         {1, site, "", port80, "down port-taken", 1},
		"by its own stack":         {1, site, sameStack, port80, "healthy", 0},
		"on one address":           {1, site, oneAddress, port80, "healthy", 0},
		"not on every node":        {1, site, "", `{"PublishedPort":80,"TargetPort":80,"PublishMode":"host"}`, "healthy", 0},
		"for UDP":                  {1, secure, "", `{"Protocol":"udp","PublishedPort":443,"TargetPort":443}`, "healthy", 0},
		"a TLS proxy in front":     {1, site, "", port443, "healthy", 0},
		"HTTPS needs no port 80":   {1, secure, "", port80, "healthy", 0},
		"port 443 is taken":        {1, secure, "", port443, "down port-taken", 1},
		"one route of two":         {1, secure + `,"skein.routes.1.host":"b.test"`, "", port80, "degraded port-taken", 1},
	} {
		c := newCluster(t, 1)
		storetest.Commit(t, c.store, put("other", 1, test.otherLabels, test.otherPort))
		storetest.Commit(t, c.store, put("site", test.replicas, test.labels+","+sameStack, ""))
		c.store.View(func(tx store.ReadTx) {
			v := newVerdict(tx.Service("id-site"), c.now)
			f := findings{services: map[string]*verdict{"site": v}}
			f.addresses(tx, nil)
			if v.summary() != test.want || len(v.Unserved) != test.unserved {
				t.Errorf("%s: %s, unserved: %v", name, v.summary(), v.Unserved)
			}
			for _, r := range v.Reasons {
				if r.Alert != "" {
					t.Errorf("%s: raises the alert %s", name, r.Alert)
				}
			}
		})
	}
}
