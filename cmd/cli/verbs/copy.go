package verbs

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
	"skein/manager/api/printable"
)

// AddServiceCopy lets cp take a service where no container has that name.
func AddServiceCopy(d daemon.Client, c *cobra.Command) {
	c.Long += "\n\nCONTAINER may be a service. That stands for one of its healthy tasks, as with exec."
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		quiet, _ := cmd.Flags().GetBool("quiet")
		args = slices.Clone(args)
		for i, arg := range args {
			name, path := folder.SplitCopyOperand(arg)
			container, err := containerFor(d, cmd, name)
			if err != nil {
				return err
			}
			if container == name {
				continue
			}
			args[i] = container + path
			if !quiet { // Other replicas have other files.
				fmt.Fprintln(cmd.ErrOrStderr(), "Using task", printable.Line(container))
			}
		}
		return run(cmd, args)
	}
}
