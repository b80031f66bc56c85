package verbs

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
)

// expiry is when a token ends, as tables show it.
func expiry(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "never"
	}
	return t.Format(time.RFC3339)
}

// listOptions reads the flags of one of docker's lists.
func listOptions(cmd *cobra.Command) *output.Options {
	f := cmd.Flags()
	o := &output.Options{Format: f.Lookup("format").Value.String(), Quiet: f.Lookup("quiet").Value.String() == "true"}
	for key, values := range f.Lookup("filter").Value.(*opts.FilterOpt).Value() {
		for value := range values {
			o.Filters = append(o.Filters, key+"="+value)
		}
	}
	return o
}

// removeCommand deletes what the arguments name at one of our own paths, and prints each name.
func removeCommand(d daemon.Client, use, short, path string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: daemon.Complete(d, path, func(o struct{ ID, Name string }) string { return cmp.Or(o.ID, o.Name) }),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if err := d.Ask(cmd, http.MethodDelete, path+"/"+url.PathEscape(name), nil, nil); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			return nil
		},
	}
}
