// Package routes is "skein route", the flags that give a service routes, and the choice of their port.
package routes

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/route"
)

const path = "/skein/routes"

var table = output.Table[route.Status]{
	Header: []string{"ROUTE", "SERVICE", "PORT", "HTTPS", "TASKS", "STATUS"},
	Row: func(s route.Status) []string {
		port := strconv.Itoa(int(s.Port))
		if s.Redirect != "" {
			port = "-"
		}
		return []string{s.Name, s.Service, port, s.HTTPS, strconv.Itoa(s.Tasks), status(s)}
	},
}

func status(s route.Status) string {
	var notes []string
	switch {
	case s.MaintenanceOf != "":
		notes = []string{"maintenance of " + s.MaintenanceOf}
	case s.Maintenance:
		notes = []string{"maintenance"}
	case s.Redirect != "":
		notes = []string{"redirects to " + s.Redirect}
	case s.Tasks == 0:
		notes = []string{"no task"}
	case s.Split != nil:
		notes = []string{fmt.Sprintf("canary at %d%%", s.Split.Percent)}
	}
	state := cmp.Or(strings.Join(append(notes, s.Problems...), "; "), "ready")
	if s.ServedOn != "" {
		state += "; served on " + s.ServedOn
	}
	return state + gates("password", s.Name, s.PasswordOf) + gates("allowed addresses", s.Name, s.AllowOf)
}

// gates names the gates of a kind, and whose they are.
func gates(kind, name string, owners []string) (text string) {
	for _, owner := range owners {
		if text += "; " + kind; owner != name {
			text += " of " + owner
		}
	}
	return text
}

// Command is "route".
func Command(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "route", Short: "Show the hosts and paths that every node answers by HTTP and HTTPS"}
	cmd.AddCommand(daemon.ListCommand(d, "List routes", path, table), inspectCommand(d), passwordCommand())
	return cmd
}

// inspectCommand asks by a query, since names of routes have slashes.
func inspectCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "inspect ROUTE|HOST|SERVICE...", Short: "Show the options and traffic of routes", Args: cobra.MinimumNArgs(1)}
	cmd.ValidArgsFunction = daemon.Complete(d, path, func(s route.Status) string { return s.Name })
	o := output.InspectFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		var all []route.Status
		for _, name := range names {
			var list []route.Status
			if err := d.Get(cmd, path+"?name="+url.QueryEscape(name), &list); err != nil {
				return err
			}
			if len(list) == 0 {
				return fmt.Errorf("route %q not found: see \"skein route ls\"", name)
			}
			all = append(all, list...)
		}
		return table.Print(cmd.OutOrStdout(), o, all)
	}
	return cmd
}
