package deploy

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api"
	"skein/manager/api/project"
)

// shopWithWeb is a cluster whose only service is shop_web.
type shopWithWeb struct{ client.APIClient }

func (shopWithWeb) ServiceList(_ context.Context, o client.ServiceListOptions) (list client.ServiceListResult, _ error) {
	if o.Filters["label"][api.StackLabel+"=shop"] {
		list.Items = []swarm.Service{{Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "shop_web"}}}}
	}
	return list, nil
}

type cliOfShopWithWeb struct{ command.Cli }

func (cliOfShopWithWeb) Client() client.APIClient { return shopWithWeb{} }

func TestAMistakenNameRefusesAndPasses(t *testing.T) {
	mistaken := []project.RiskCode{project.RiskMistakenName}
	tests := []struct {
		name, stack string
		want        []project.RiskCode
	}{
		{name: "a verb", stack: "logs", want: mistaken},
		{name: "a service", stack: "web", want: mistaken},
		{name: "a second stack", stack: "staging"},
		{name: "the project's stack", stack: "shop"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.WriteFile("compose.yaml", []byte("name: shop\nservices: {web: {image: a}}"), 0o600); err != nil {
				t.Fatal(err)
			}
			source, err := stack.Find(stack.Input{})
			if err != nil {
				t.Fatal(err)
			}

			cmd := &cobra.Command{Use: "skein"}
			cmd.SetContext(t.Context())
			r := newRun(daemon.Client{Docker: func(*cobra.Command) (command.Cli, error) { return cliOfShopWithWeb{}, nil }}, cmd)
			risks, err := r.nameRisks(test.stack, source)

			var got []project.RiskCode
			for _, risk := range risks {
				got = append(got, risk.Code)
			}
			if err != nil || !slices.Equal(got, test.want) {
				t.Errorf("got %q and the error %v, want %q", got, err, test.want)
			}
		})
	}
}
