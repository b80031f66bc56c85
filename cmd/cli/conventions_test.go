package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/commands"
	"github.com/spf13/cobra"
)

// TestOwnVerbsSpeakAlike checks each command that docker does not have.
func TestOwnVerbsSpeakAlike(t *testing.T) {
	dockers, theirs := &cobra.Command{Use: "skein"}, map[string]bool{}
	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	commands.AddCommands(dockers, docker)
	visit(dockers, func(c *cobra.Command) { theirs[c.CommandPath()] = true })
	lists := 0
	visit(New("test"), func(c *cobra.Command) {
		if theirs[c.CommandPath()] || c.Hidden || !c.Runnable() {
			return
		}
		if slices.Contains([]string{"ls", "inspect", "history", "status"}, c.Name()) {
			lists++
			for _, flag := range []string{"format", "quiet", "filter"} {
				if c.Flags().Lookup(flag) == nil {
					t.Errorf("%s has no --%s", c.CommandPath(), flag)
				}
			}
		}
		names := slices.ContainsFunc([]string{"SERVICE", "STACK", "NODE", "VOLUME", "USER", "NAME", "SECRET", "CONFIG", "DEPLOY", "JOB"}, func(word string) bool {
			return strings.Contains(c.Use, word)
		})
		if names && c.Name() != "create" && c.Name() != "add" && c.ValidArgsFunction == nil {
			t.Errorf("%s completes no names for %q", c.CommandPath(), c.Use)
		}
	})
	if lists == 0 {
		t.Error("found no lists")
	}
}
