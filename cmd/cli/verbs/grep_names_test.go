package verbs

import (
	"net/http"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api"
)

func TestGrepTakesServicesAndStacks(t *testing.T) {
	service := func(name, stack string) (s swarm.Service) {
		s.Spec.Annotations = swarm.Annotations{Name: name, Labels: map[string]string{api.StackLabel: stack}}
		return s
	}
	d := daemontest.Client(t, func(*http.Request) (any, error) {
		return []swarm.Service{service("shop_web", "shop"), service("blog", "shop"), service("blog_db", "blog")}, nil
	})
	for name, want := range map[string]string{"shop_web": "shop_web", "shop": "shop shop_web blog", "blog": "blog", "gone": "gone"} {
		var said strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(&said)
		got := strings.Join(servicesToSearch(cmd, d, []string{name}), " ")
		if got != want || (said.Len() > 0) != (name == "gone") {
			t.Errorf("%s: got %q after %q, want %q", name, got, &said, want)
		}
	}
}
