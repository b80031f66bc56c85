package deploy

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

func TestNewRoutes(t *testing.T) {
	specWith := func(routes string) *swarm.ServiceSpec {
		return &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "web", Labels: map[string]string{route.Label: routes}}}
	}
	for _, tc := range []struct {
		name, action, before, after string
		isFirst                     bool
		want                        []string
	}{
		{name: "a new service", action: project.Create, after: "a.test,b.test", want: []string{"a.test", "b.test"}},
		{name: "an added route", action: project.Update, before: "a.test", after: "a.test,a.test/api", want: []string{"a.test/api"}},
		{name: "the same routes", action: project.Update, before: "a.test", after: "a.test"},
		{name: "added by an earlier deploy", before: "a.test", after: "a.test,b.test"},
		{name: "left by a first deploy that failed", isFirst: true, before: "a.test", after: "a.test", want: []string{"a.test"}},
		{name: "a route for any host", action: project.Create, after: route.AnyHost},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := project.Deploy{Services: []project.Progress{{Name: "web", Action: tc.action}}}
			web := swarm.Service{Spec: *specWith(tc.after), PreviousSpec: specWith(tc.before)}

			if got := newRoutes(d, []swarm.Service{web}, tc.isFirst); !slices.Equal(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
