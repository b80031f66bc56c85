package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/alert"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
)

var silenceTable = output.Table[alert.Silence]{
	Header: []string{"ID", "OBJECT", "KIND", "ENDS", "AUTHOR"},
	Row: func(s alert.Silence) []string {
		return []string{s.ID, cmp.Or(s.Object, s.Stack, "all"), cmp.Or(s.Kind, "all"), printable.Time(s.Until), s.Author}
	},
}

func silenceCommand(d daemon.Client) *cobra.Command {
	path := endpoint.ListSilences.Path
	add := &cobra.Command{
		Use: "add [STACK|SERVICE|NODE|VOLUME]", Short: "Silence the alerts of an object, or all", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: daemon.Complete(d, endpoint.ListAlerts.Path, func(a alert.Alert) string { return a.Object }),
	}
	var r alert.SilenceRequest
	add.Flags().DurationVar(&r.For, "for", time.Hour, "How long")
	add.Flags().StringVar(&r.Kind, "kind", "", "Only one of: "+strings.Join(alert.Kinds(), ", "))
	add.RunE = func(cmd *cobra.Command, args []string) error {
		if r.Object = append(args, "")[0]; r.Object == "" && len(args) > 0 { // as from a variable that is not set
			return errors.New("the name is empty: leave it out to silence all alerts")
		}
		var s alert.Silence
		if err := d.Ask(cmd, http.MethodPost, path, r, &s); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), s.ID)
		return nil
	}
	remove := removeCommand(d, "rm ID [ID...]", "End silences", path)
	remove.Aliases, remove.ValidArgsFunction = []string{"remove"}, daemon.Complete(d, path, func(s alert.Silence) string { return s.ID })
	cmd := &cobra.Command{Use: "silence", Short: "Keep alerts from firing for a time"}
	cmd.AddCommand(add, daemon.ListCommand(d, "List silences", path, silenceTable), remove)
	return cmd
}
