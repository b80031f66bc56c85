package metrichost

import (
	"context"
	"encoding/json"
	"net"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func service(stack, key, metricURL string, aliases ...string) *swarm.ServiceSpec {
	spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: stack + "_" + key, Labels: map[string]string{api.StackLabel: stack}}}
	spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "app"}
	spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: store.NetworkBridge, Aliases: append(aliases, key)}}
	if metricURL != "" {
		spec.Labels[setting.MetricURL.Name] = metricURL
	}
	return spec
}

func TestCheck(t *testing.T) {
	unknown := &net.DNSError{IsNotFound: true}

	for _, test := range []struct {
		name, stack, url string
		lookupError      error
		isRefused        bool
	}{
		{name: "no metric", stack: "shop", lookupError: unknown},
		{name: "a service's key", stack: "shop", url: "http://web/queue", lookupError: unknown, isRefused: true},
		{name: "its full name, with a port and capitals", stack: "shop", url: "http://Shop_Web:8080/", lookupError: unknown, isRefused: true},
		{name: "its tasks", stack: "shop", url: "http://tasks.web/", lookupError: unknown, isRefused: true},
		{name: "a service that comes with the same change", stack: "shop", url: "http://exporter/", lookupError: unknown, isRefused: true},
		{name: "the service itself", stack: "shop", url: "http://worker/", lookupError: unknown, isRefused: true},
		{name: "a service of another stack", stack: "shop", url: "http://prometheus:9090/", lookupError: unknown, isRefused: true},
		{name: "a resolver that reports a failure", stack: "shop", url: "http://web/", lookupError: &net.DNSError{IsTemporary: true}, isRefused: true},

		{name: "a machine with the name of a service", stack: "shop", url: "http://prometheus:9090/"},
		{name: "a resolver that does not respond", stack: "shop", url: "http://web/", lookupError: &net.DNSError{IsTimeout: true}},
		{name: "a host that is no service", stack: "shop", url: "http://queue/", lookupError: unknown},
		{name: "a public name that is also an alias", stack: "shop", url: "http://shop.example.com/", lookupError: unknown},
		{name: "a host that the stack has already, with a new token", stack: "old", url: "http://web/?token=2", lookupError: unknown},
		{name: "another service's name in that stack", stack: "old", url: "http://prometheus/", lookupError: unknown, isRefused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			cluster := storetest.NewCluster(t, nil)
			for _, spec := range []*swarm.ServiceSpec{
				service("shop", "web", "", "shop.example.com"),
				service("monitoring", "prometheus", ""),
				service("old", "jobs", "http://web/?token=1"),
			} {
				specJSON, _ := json.Marshal(spec)
				record := &api.ServiceRecord{Id: api.NewID(), Name: spec.Name, SpecJson: specJSON}
				storetest.Commit(t, cluster, &api.Change{Kind: &api.Change_PutService{PutService: record}})
			}
			checker := Checker{Store: cluster, LookupHost: func(context.Context, string) ([]string, error) { return nil, test.lookupError }}

			err := checker.Check(t.Context(), service(test.stack, "worker", test.url), service(test.stack, "exporter", ""))
			if test.isRefused && !errdefs.IsInvalidArgument(err) || !test.isRefused && err != nil {
				t.Errorf("got %v, want a refusal: %t", err, test.isRefused)
			}
		})
	}
}
