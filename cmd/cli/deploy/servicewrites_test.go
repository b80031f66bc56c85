package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/project"
	"skein/runtime/reason"
)

// contestedService refuses the first write, because another has come first and left the spec with the name nameAfterRace.
type contestedService struct {
	client.APIClient
	service       swarm.Service
	nameAfterRace string
	accepted      []string // the names in the specs
}

func (c *contestedService) Ping(context.Context, client.PingOptions) (client.PingResult, error) {
	return client.PingResult{}, nil
}

func (c *contestedService) ServiceInspect(context.Context, string, client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	return client.ServiceInspectResult{Service: c.service}, nil
}

func (c *contestedService) ServiceUpdate(_ context.Context, _ string, o client.ServiceUpdateOptions) (r client.ServiceUpdateResult, _ error) {
	c.service.Version.Index = 1
	c.service.Spec.Name = c.nameAfterRace
	if o.Version != c.service.Version {
		return r, reason.OutOfSequence.Mark(errors.New("stale"))
	}

	c.accepted = append(c.accepted, o.Spec.Name)
	return r, nil
}

func TestEditServiceAfterALostRace(t *testing.T) {
	for _, test := range []struct {
		name, rollback, nameAfterRace string
		want                          []string
	}{
		{name: "an update builds on the other change", nameAfterRace: "theirs", want: []string{"theirs"}},
		{name: "a rollback goes on if the spec is the same", rollback: "previous", nameAfterRace: "web", want: []string{"web"}},
		{name: "a rollback leaves the other change alone", rollback: "previous", nameAfterRace: "theirs"},
	} {
		t.Run(test.name, func(t *testing.T) {
			api := &contestedService{nameAfterRace: test.nameAfterRace}
			api.service.Spec.Name = "web"
			docker, err := command.NewDockerCli(command.WithAPIClient(api))
			if err != nil {
				t.Fatal(err)
			}
			if err := docker.Initialize(&flags.ClientOptions{ConfigDir: t.TempDir(), Hosts: []string{"tcp://daemon.invalid:1"}}); err != nil {
				t.Fatal(err)
			}

			var stderr strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetErr(&stderr)

			writes, err := editService(cmd, docker, project.ServiceUpdate, func() error {
				fmt.Fprintln(cmd.ErrOrStderr(), "note")
				read, _ := docker.Client().ServiceInspect(cmd.Context(), "web", client.ServiceInspectOptions{})
				next := client.ServiceUpdateOptions{Version: read.Service.Version, Spec: read.Service.Spec, Rollback: test.rollback}
				_, err := docker.Client().ServiceUpdate(cmd.Context(), "web", next)
				return err
			})

			if !slices.Equal(api.accepted, test.want) || len(writes) != len(test.want) || (err == nil) != (test.want != nil) {
				t.Errorf("wrote %v and recorded %d writes with error %v, want %v", api.accepted, len(writes), err, test.want)
			}
			if stderr.String() != "note\n" {
				t.Errorf("printed %q, want the note once", stderr.String())
			}
		})
	}
}
