package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
)

// volumeCommands are those of `volume` that docker does not have.
func (a *app) volumeCommands() []*cobra.Command {
	return []*cobra.Command{a.volumeBackup(), a.volumeRestore(), a.volumeMove()}
}

func volumePath(name, verb string) string {
	return "/skein/volumes/" + url.PathEscape(name) + "/" + verb
}

// locateFile is locate for what must be a file.
func locateFile(target string) (folder, string, error) {
	in, name, err := locate(target)
	if err == nil && name == "" {
		err = fmt.Errorf("%s is a directory or a prefix: name a file in it", target)
	}
	return in, name, err
}

func (a *app) volumeBackup() *cobra.Command {
	var pause backupPause
	cmd := &cobra.Command{
		Use: "backup [--pause] VOLUME FILE|s3://BUCKET/KEY", Short: "Save the files of a volume of this node", Args: cobra.ExactArgs(2),
		ValidArgsFunction: completeVolume(a.daemon(), cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)),
		Long:              "Save the files of a volume of this node as a tar archive in zstd; FILE may be - for standard output.\nThe file is not encrypted. " + textBuckets,
		RunE: func(cmd *cobra.Command, args []string) error {
			var in folder
			var name string
			if args[1] != "-" {
				var err error
				if in, name, err = locateFile(args[1]); err != nil {
					return err
				}
			}
			content, err := a.request(cmd, http.MethodGet, volumePath(args[0], "backup")+pause.begin(cmd), nil, nil)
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
	pause.addFlags(cmd)
	return cmd
}

func (a *app) volumeRestore() *cobra.Command {
	return &cobra.Command{
		Use: "restore VOLUME FILE|s3://BUCKET/KEY", Short: "Fill a new volume of this node with a backup", Args: cobra.ExactArgs(2),
		ValidArgsFunction: completeVolume(a.daemon(), cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)),
		Long:              "Fill a new volume of this node with a backup; FILE may be - for standard input.\n" + textBuckets,
		RunE: func(cmd *cobra.Command, args []string) error {
			in := cmd.InOrStdin()
			if args[1] != "-" {
				from, name, err := locateFile(args[1])
				if err != nil {
					return err
				}
				f, err := from.Open(cmd.Context(), name)
				if err != nil {
					return err
				}
				defer f.Close()
				in = f
			}
			answer, err := a.request(cmd, http.MethodPost, volumePath(args[0], "restore"), nil, in)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), args[0])
			return answer.Close()
		},
	}
}
