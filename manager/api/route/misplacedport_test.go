package route

import (
	"strings"
	"testing"
)

func TestMisplacedPorts(t *testing.T) {
	type labels = map[string]string
	tests := []struct {
		name           string
		labels, former labels
		want           string // empty if the routes pass
	}{
		{name: "in a list", labels: labels{Label: "shop.test, shop.test/api:3000"}, want: "write shop.test:3000/api."},
		{name: "numbered", labels: labels{Label + ".0": "shop.test/api/v1:3000/"}, want: "write shop.test:3000/api/v1."},
		{name: "as the host of the long form", labels: labels{Key(2, "host"): "shop.test/api:3000"}, want: "write shop.test:3000/api."},
		{name: "after a bare slash", labels: labels{Label: "shop.test/:3000"}, want: "write shop.test:3000."},
		{name: "inside the path", labels: labels{Label: "shop.test/api:80/v1"}, want: "write shop.test:80/api/v1."},
		{name: "before a colon with a word", labels: labels{Label: "shop.test/api:80/jobs:cancel"}, want: "write shop.test:80/api/jobs:cancel."},
		{name: "as a segment of its own", labels: labels{Label: "shop.test/:80/v1"}, want: "write shop.test:80/v1."},
		{name: "inside a path that the service has", labels: labels{Label: "shop.test/api:80/v1"}, former: labels{Label: "shop.test/api:80/v1"}},
		{name: "the right order", labels: labels{Label: "shop.test:3000/api"}},
		{name: "a colon before a word", labels: labels{Label: "shop.test/v1/jobs:cancel"}},
		{name: "a number that is no port", labels: labels{Label: "shop.test/isbn:9780134190440"}},
		{name: "the option path", labels: labels{Key(0, "host"): "shop.test", Key(0, "path"): "/api:3000"}},
		{name: "the option path of --route", labels: labels{Key(0, "host"): "shop.test/api:3000", Key(0, "path"): "/api:3000"}},
		{name: "a route that the service has", labels: labels{Label + ".0": "shop.test/api:3000"}, former: labels{Label: "shop.test/api:3000"}},
		{name: "a label of somebody else", labels: labels{"host": "shop.test/api:3000"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := RefuseMisplacedPorts(test.labels, test.former)
			if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
