package volumes

import (
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/backup/destination"
)

// locateFile is destination.Locate for what must be a file.
func locateFile(target string) (destination.Folder, string, error) {
	in, name, err := destination.Locate(target)
	if err == nil && name == "" {
		err = fmt.Errorf("%s is a directory or a prefix: name a file in it", target)
	}
	return in, name, err
}

func backupCommand(d daemon.Client) *cobra.Command {
	var pause backupPause
	var node string
	cmd := &cobra.Command{
		Use: "backup [OPTIONS] VOLUME FILE|s3://BUCKET/KEY", Short: "Export a volume to a tar archive", Args: cobra.ExactArgs(2),
		ValidArgsFunction: completeVolume(d, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)),
		Long:              "Export a volume to a zstd-compressed tar archive; FILE may be - for standard output. A manager finds the volume on any node.\nThe file is not encrypted. " + destination.BucketHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			var in destination.Folder
			var name string
			if args[1] != "-" {
				var err error
				if in, name, err = locateFile(args[1]); err != nil {
					return err
				}
			}
			query, err := sourceQuery(d, cmd, args[0], node)
			if err != nil {
				return err
			}
			pause.begin(cmd, query)
			content, err := d.Request(cmd, http.MethodGet, archivePath(args[0], "backup", query), nil, nil)
			if err != nil {
				return err
			}
			defer content.Close()
			if in == nil {
				_, err = io.Copy(cmd.OutOrStdout(), content)
				return pause.explain(err)
			}
			n, err := in.Save(cmd.Context(), name, content)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s (%d bytes)\n", args[1], n)
			}
			return pause.explain(err)
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "Node whose copy is saved (default: the one that services use)")
	pause.addFlags(cmd)
	return cmd
}

func restoreCommand(d daemon.Client, await AwaitService) *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore [OPTIONS] VOLUME FILE|s3://BUCKET/KEY", Short: "Restore a volume from a tar archive, and start its service on it", Args: cobra.ExactArgs(2),
		ValidArgsFunction: completeVolume(d, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)),
		Long: "Restore a volume from any tar archive, plain or compressed with gzip or zstd; FILE may be - for standard input.\n" +
			"On a manager, the restored volume replaces one that is missing or whose node is gone, and the waiting tasks start.\n" + destination.BucketHelp,
	}
	r := restoreFlags(d, cmd)
	r.await = await
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[1] == "-" {
			return r.Restore(cmd, args[0], cmd.InOrStdin())
		}
		from, name, err := locateFile(args[1])
		if err != nil {
			return err
		}
		f, err := from.Open(cmd.Context(), name)
		if err != nil {
			return err
		}
		defer f.Close()
		return r.Restore(cmd, args[0], f)
	}
	return cmd
}
