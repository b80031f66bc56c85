package routes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

func TestEdits(t *testing.T) {
	old := map[string]string{"skein.routes": "a.test:81", "skein.routes.0.host": "b.test", "skein.routes.0.path": "/x", "skein.routes.0.sticky": "on"}
	for _, c := range []struct{ set, remove, want string }{
		{"c.test:82/y,sticky", "", "[b.test/x 0 true][a.test 81 false][c.test/y 82 true]"},
		{"A.test,sticky=on b.test:83/x", "", "[b.test/x 83 true][a.test 81 true]"},
		{"host=b.test,path=/x", "b.test/x a.test", "[b.test/x 0 false]"},
		{"", "b.test", `--route-rm "b.test": the service has no such route: see "skein route ls"`},
		{"a.test,trusted-proxies=::1 a.test,identity-headers=Remote-User", "", "[b.test/x 0 true][a.test 81 false]"},
		{"a.test,password=:$2y$10$" + strings.Repeat("x", 53), "", `--route "a.test,...": password: want a user's name of 1 to 64 bytes, without spaces, colons and commas`},
		{"a.test,hold=1", "", `--route "a.test,hold=1": hold="1": want a duration such as 30s or 2h`},
	} {
		labels, err := edits{set: strings.Fields(c.set), remove: strings.Fields(c.remove)}.apply(old)
		got := ""
		if err != nil {
			got = err.Error()
		}
		for _, r := range route.Of(labels) {
			got += fmt.Sprint([]any{r, r.Port, r.Sticky})
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestQueueTimeoutOfAnExistingRoute(t *testing.T) {
	tests := []struct {
		name, existing string
		isRefused      bool
	}{
		{name: "with a limit", existing: "a.test,max-concurrency=2"},
		{name: "without a limit", existing: "a.test", isRefused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			labels, err := edits{set: []string{test.existing, "a.test,queue-timeout=2s"}}.apply(nil)
			if err != nil {
				t.Fatal(err)
			}

			// This is the manager's check.
			routes, err := route.Parse(labels)
			if (err != nil) != test.isRefused {
				t.Fatalf("the labels %v give the error %v", labels, err)
			}
			if err == nil && (routes[0].MaxConcurrency != 2 || routes[0].QueueTimeout.Seconds() != 2) {
				t.Errorf("got %+v", routes[0])
			}
		})
	}
}

func TestUnknownOptionsOutlastEdits(t *testing.T) {
	old := map[string]string{"skein.routes": "a.test", "skein.routes.all": "X", "skein.routes.0.host": "b.test", "skein.routes.0.own": "Y"}

	tests := []struct {
		name  string
		edits edits
		want  string
	}{
		{name: "an option", edits: edits{set: []string{"b.test:81"}}, want: "[0.host:b.test 0.own:Y 0.port:81 1.host:a.test all:X]"},
		{name: "a header", edits: edits{headers: []string{"A:"}}, want: "[0.host:b.test 0.own:Y 1.host:a.test all:X response-headers.A:]"},
		{name: "another route is removed", edits: edits{remove: []string{"a.test"}}, want: "[0.host:b.test 0.own:Y all:X]"},
		{name: "a new route inherits none", edits: edits{remove: []string{"b.test"}, set: []string{"c.test"}}, want: "[0.host:c.test 1.host:a.test all:X]"},
		{name: "a typed one is refused", edits: edits{set: []string{"b.test,own=Z"}}, want: `--route "b.test,own=Z": own: unknown option`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := strings.ReplaceAll(fmt.Sprint(test.edits.apply(old)), "skein.routes.", "")
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}

	if !lacksPort(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: old}}) {
		t.Error("the routes would not get the exposed port")
	}
}
