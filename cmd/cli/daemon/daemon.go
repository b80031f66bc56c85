// Package daemon is what Skein's own commands need of the daemon that the command line names.
package daemon

import (
	"io"
	"net/http"
	"net/url"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
)

// Client connects when it is first used. The daemon's errors have the kinds of package errdefs.
type Client struct {
	// Ask sends body, if any, as JSON to one of Skein's own paths, and reads the answer into into, if that is not nil.
	Ask func(cmd *cobra.Command, method, path string, body, into any) error
	// Request is Ask for streams. A body that is a reader is sent as it is.
	Request func(cmd *cobra.Command, method, path string, header http.Header, body any) (io.ReadCloser, error)
	// Docker has the client for Docker's routes.
	Docker func(cmd *cobra.Command) (command.Cli, error)
}

// Get reads one of Skein's own paths.
func (c Client) Get(cmd *cobra.Command, path string, into any) error {
	return c.Ask(cmd, http.MethodGet, path, nil, into)
}

// ListCommand is "ls" for the array at a path.
func ListCommand[T any](c Client, short, path string, table output.Table[T]) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: short, Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var list []T
		if err := c.Get(cmd, path, &list); err != nil {
			return err
		}
		return table.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

// InspectCommand is "inspect" for the objects at path/NAME.
func InspectCommand[T any](c Client, short, path string, table output.Table[T]) *cobra.Command {
	cmd := &cobra.Command{Use: "inspect NAME [NAME...]", Short: short, Args: cobra.MinimumNArgs(1)}
	cmd.ValidArgsFunction = Complete(c, path, func(item T) string { return table.Row(item)[0] })
	o := output.InspectFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		list := make([]T, len(args))
		for i, name := range args {
			if err := c.Get(cmd, path+"/"+url.PathEscape(name), &list[i]); err != nil {
				return err
			}
		}
		return table.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

// Complete has the shell offer the names in the array at a path.
func Complete[T any](c Client, path string, name func(T) string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		var list []T
		if c.Get(cmd, path, &list) != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		for _, item := range list {
			names = append(names, output.Line(name(item)))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteSpecs is Complete for "/services", "/secrets" or "/configs".
func (c Client) CompleteSpecs(path string) cobra.CompletionFunc {
	return Complete(c, path, func(o struct{ Spec struct{ Name string } }) string { return o.Spec.Name })
}
