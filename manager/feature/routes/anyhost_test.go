package routes

import (
	"encoding/json"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

func TestCheckAnyHost(t *testing.T) {
	spec := func(stack, name, hosts string) *swarm.ServiceSpec {
		return &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: name, Labels: map[string]string{api.StackLabel: stack, route.Label: hosts, route.Label + ".https": "off"}}}
	}
	s := storetest.NewCluster(t, nil)
	b, _ := json.Marshal(spec("saas", "app", "*"))
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: serviceID, Name: "app", SpecJson: b}}},
		routestate.Certificates.Put(route.ACMEPrefix+"customer.test", route.Certificate{Domain: true}), routestate.Certificates.Put(route.ACMEPrefix+"unused.test", route.Certificate{}))
	for _, c := range [][4]string{
		{"saas", "app", "*,a.test", "<nil>"},
		{"saas", "second", "*", "only one may"},
		{"bank", "web", "*", "only one may"},
		{"saas", "second", "customer.test", "<nil>"},
		{"bank", "web", "customer.test/login", "a customer's domain of service app"},
		{"bank", "web", "unused.test", "<nil>"},
	} {
		s.View(func(tx store.ReadTx) { wantText(t, routestate.CheckAnyHost(tx, spec(c[0], c[1], c[2])), c[3]) })
	}
}

func TestReportedDomainsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		b, _ := json.Marshal(route.Report{Domains: []string{"*.a.test", "../a", "a.test"}, Visited: []string{"../b", "b.test"}})
		for range 2 * route.MaxReportedDomains { // nobody receives
			if _, err := p.ReportProxy(t.Context(), &api.ProxyReport{NodeId: nodeA, Json: b}); err != nil {
				t.Fatal(err)
			}
		}
		if a, b := <-p.Agreed(), <-p.Agreed(); a != "a.test" || b != a {
			t.Errorf("got %s, %s", a, b)
		}
		if visited := <-p.Visited(); visited != "b.test" {
			t.Errorf("got the visited host %s", visited)
		}
	})
}
