package dev

import (
	"fmt"

	"github.com/spf13/cobra"

	"skein/runtime/shellquote"
)

func envCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "env [NODE]", Short: "Print shell variables that point clients at a node (default n1)", Args: cobra.MaximumNArgs(1),
		Example: `  eval "$(skein dev env n2)"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			node := "n1"
			if len(args) == 1 {
				node = args[0]
			}
			_, n, err := loadNode(*name, node)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "export DOCKER_HOST=%s NODE_ADDRESS=%s\n", shellquote.Always("unix://"+n.Socket), n.Address)
			return err
		},
	}
}
