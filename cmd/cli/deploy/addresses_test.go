package deploy

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/certificate"
	"skein/manager/api/health"
)

func TestPrintAddresses(t *testing.T) {
	var services []swarm.Service
	if err := json.Unmarshal([]byte(`[
		{"Spec":{"Name":"web","Labels":{"skein.routes":"a.test:81/api,b.test,c.test,x.d.test,e.test","skein.routes.0.host":"a.test/off","skein.routes.0.https":"off"}}},
		{"Spec":{"Name":"worker"}},
		{"Spec":{"Name":"off","Mode":{"Global":{}}},"ServiceStatus":{},"Endpoint":{"Ports":[{"Protocol":"tcp","PublishedPort":81}]}},
		{"Spec":{"Name":"on","Mode":{"Global":{}}},"ServiceStatus":{"DesiredTasks":1},"Endpoint":{"Ports":[{"Protocol":"tcp","PublishedPort":82}]}},
		{"Spec":{"Name":"db"},"Endpoint":{"Ports":[{"Protocol":"tcp","PublishedPort":5432},{"Protocol":"udp","PublishedPort":53,"PublishMode":"host"}]}}]`), &services); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	apps := []health.App{{Services: []health.Service{{Name: "web", Unserved: map[string]string{"e.test": "its port is taken"}}}}}
	printAddresses(&got, services, apps, []certificate.Status{
		{Details: certificate.Details{Hosts: []string{"a.test", "*.d.test"}, NotAfter: time.Now().Add(time.Hour)}},
		{Name: "b.test", State: certificate.Ordering},
		{Details: certificate.Details{Hosts: []string{"c.test"}, NotAfter: time.Now().Add(-time.Hour)}},
	}, "fd00::1", false)
	const want = `  db   [fd00::1]:5432/tcp (every node)
  db   port 53/udp (the nodes of its tasks)
  off  NOT SERVED: it runs on no node. See: skein why off
  on   [fd00::1]:82/tcp (every node)
  web  https://a.test/api
  web  http://b.test (its certificate is being ordered)
  web  http://c.test
  web  https://x.d.test
  web  e.test is NOT SERVED: its port is taken
  web  http://a.test/off
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
