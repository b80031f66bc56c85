package verbs

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
)

// expiry is when a token ends, as tables show it.
func expiry(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "never"
	}
	return t.Format(time.RFC3339)
}

// removeCommand deletes what the arguments name at one of our own paths, and prints each name.
func removeCommand(d daemon.Client, use, short, path string) *cobra.Command {
	return eachCommand(d, use, short, http.MethodDelete, path, "")
}

// eachCommand sends a request to path/NAME, followed by suffix, for each argument, and prints each name.
func eachCommand(d daemon.Client, use, short, method, path, suffix string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: daemon.Complete(d, path, func(o struct{ ID, Name string }) string { return cmp.Or(o.ID, o.Name) }),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := d.Ask(cmd, method, path+"/"+url.PathEscape(name)+suffix, nil, nil); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			return nil
		},
	}
}
