package volumes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
)

func backupStatus(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the last and next backup of each volume, and any problem", Args: cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var all []backup.Status
		if err := d.Get(cmd, endpoint.GetBackupStatus.Path+"?unprotected=true", &all); err != nil {
			return err
		}
		// Scripts take each row for a volume with backups, so the others are named on standard error.
		rows := slices.DeleteFunc(slices.Clone(all), func(s backup.Status) bool { return s.Unprotected != "" })
		if err := statusTable.Print(cmd.OutOrStdout(), o, rows); err != nil {
			return err
		}
		for _, s := range rows {
			for _, shrink := range s.Shrinks {
				if s.Problem != shrink.String() {
					printShrink(cmd, shrink)
				}
			}
		}
		for _, gap := range backup.Gaps {
			if names := gap.NamesIn(all); names != nil {
				fmt.Fprintf(output.Wrapped(cmd.ErrOrStderr()), "\nNo backup: %s\n  %s\n", printable.Line(strings.Join(names, ", ")), gap.AdviceFor(all))
			}
		}
		return nil
	}
	return cmd
}
