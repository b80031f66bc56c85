package verbs

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/printable"
)

func switchCommand(d daemon.Client, verb, short string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " [SERVICE...]", Short: short, ValidArgsFunction: d.CompleteSpecs("/services"),
		RunE: func(cmd *cobra.Command, services []string) error {
			if len(services) == 0 {
				return changeOptions(cmd, d, func(labels map[string]string) error {
					if labels[api.LabelFreeze] = "on"; verb != "freeze" {
						delete(labels, api.LabelFreeze)
					}
					return nil
				})
			}
			for _, name := range services {
				if err := d.Ask(cmd, http.MethodPost, "/skein/decisions/"+url.PathEscape(name)+"/"+verb, nil, nil); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func decisionCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "decision", Short: "Show what the cluster decided by itself, and why"}
	cmd.AddCommand(daemon.ListCommand(d, "List the last 1,000 decisions", "/skein/decisions", output.Table[api.Decision]{
		Header: []string{"TIME", "ACTION", "OBJECT", "REASON"},
		Row:    func(d api.Decision) []string { return []string{printable.Time(d.Time), d.Action, d.Object, d.Reason} },
		ID:     func(d api.Decision) string { return d.Object },
	}))
	return cmd
}
