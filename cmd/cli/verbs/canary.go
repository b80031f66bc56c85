package verbs

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/manager/api/rollout"
)

// CanaryCommands are `skein service promote` and `skein service abort`.
func CanaryCommands(d daemon.Client) []*cobra.Command {
	command := func(verb, short string) *cobra.Command {
		return &cobra.Command{
			Use: verb + " SERVICE", Short: short, Args: cobra.ExactArgs(1),
			ValidArgsFunction: daemon.Complete(d, "/skein/canaries", func(s rollout.Status) string { return s.Service }),
			RunE: func(cmd *cobra.Command, args []string) error {
				var s rollout.Status
				if err := d.Ask(cmd, http.MethodPost, "/skein/canaries/"+url.PathEscape(args[0])+"/"+verb, nil, &s); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout(), printable.Line(s.Service+": "+s.Message))
				return nil
			},
		}
	}
	return []*cobra.Command{
		command("promote", "Accept the new version of a canary or blue/green update"),
		command("abort", "End a canary or blue/green update, and return to the old version"),
	}
}
