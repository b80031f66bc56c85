package daemon

import (
	"net/url"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
)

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
			names = append(names, printable.Line(name(item)))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteSpecs is Complete for "/services", "/secrets" or "/configs".
func (c Client) CompleteSpecs(path string) cobra.CompletionFunc {
	return Complete(c, path, func(o struct{ Spec struct{ Name string } }) string { return o.Spec.Name })
}

// ListOptions reads the flags of one of docker's lists.
func ListOptions(cmd *cobra.Command) *output.Options {
	f := cmd.Flags()
	o := &output.Options{Format: f.Lookup("format").Value.String(), Quiet: f.Lookup("quiet").Value.String() == "true"}
	for key, values := range f.Lookup("filter").Value.(*opts.FilterOpt).Value() {
		for value := range values {
			o.Filters = append(o.Filters, key+"="+value)
		}
	}
	return o
}

// ByPrefix reports whether a word has found a container only because its id begins so, as "db" may. A service of that name comes first.
func ByPrefix(word, containerName string) bool { return containerName != "/"+word && len(word) < 12 }
