package control

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/route"
	"skein/manager/api/setting"
)

func TestErrorsNameTheLimitOfLabels(t *testing.T) {
	listed := func(count int, domain string) map[string]string {
		var hosts []string
		for i := range count {
			hosts = append(hosts, fmt.Sprintf("h%d.%s", i, domain))
		}
		return map[string]string{route.Label: strings.Join(hosts, ",")}
	}
	numbered := func(count int, domain string) map[string]string {
		labels := map[string]string{}
		for i := range count {
			labels[route.Key(i, "host")] = fmt.Sprintf("h%d.%s", i, domain)
			labels[route.Key(i, "https")] = "always"
		}
		return labels
	}
	longDomain := strings.Repeat("x", 50) + ".test"

	for _, c := range []struct {
		name    string
		labels  map[string]string
		wantErr string
	}{
		{name: "100 routes", labels: listed(100, "shop.test")},
		{name: "101 routes", labels: listed(101, "shop.test"), wantErr: "101 routes, but a service can have at most 100"},
		{name: "more routes than fit a label", labels: listed(500, "shop.test"), wantErr: "500 routes, but a service can have at most 100"},
		{name: "more routes than labels", labels: numbered(600, "shop.test"), wantErr: "600 routes, but a service can have at most 100"},
		{name: "a list of long hosts", labels: listed(100, longDomain), wantErr: `write each route as "- host: NAME"`},
		{name: "long hosts as advised", labels: numbered(100, longDomain)},
		{name: "another long label", labels: map[string]string{"note": strings.Repeat("x", 5000)}, wantErr: "5004 bytes with its name, but can have at most 4096"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := validateOptions(at{object: "service web"}, setting.Service, c.labels)
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("got %v, want %q", err, c.wantErr)
			}
		})
	}
}
