package volumes

import (
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// AcceptRelativeFolders lets the commands of a group name a project folder as its Compose file does, such as ./uploads.
func AcceptRelativeFolders(d daemon.Client, group *cobra.Command) {
	for _, cmd := range group.Commands() {
		run := cmd.RunE
		if run == nil || !strings.Contains(cmd.Use, "VOLUME") || cmd.Name() == "create" {
			continue
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if err := resolveFolders(d, cmd, args); err != nil {
				return err
			}
			return run(cmd, args)
		}
	}
}

// resolveFolders rewrites the arguments and flags that name volumes. Others may be files, which begin with "./" too.
func resolveFolders(d daemon.Client, cmd *cobra.Command, args []string) (err error) {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args = args[:dash]
	}
	if !strings.Contains(cmd.Use, "VOLUME...") {
		args = args[:min(1, len(args))]
	}
	for i := range args {
		if args[i], err = resolveFolder(d, cmd, args[i]); err != nil {
			return err
		}
	}
	for _, name := range []string{"spare", "into"} {
		flag := cmd.Flags().Lookup(name)
		if flag == nil {
			continue
		}
		resolved, err := resolveFolder(d, cmd, flag.Value.String())
		if err != nil {
			return err
		}
		if err := flag.Value.Set(resolved); err != nil {
			return err
		}
	}
	return nil
}

func resolveFolder(d daemon.Client, cmd *cobra.Command, typed string) (string, error) {
	if path.IsAbs(typed) {
		return path.Clean(typed), nil
	}
	if typed != "." && !strings.HasPrefix(typed, "./") && !strings.HasPrefix(typed, "../") {
		return typed, nil
	}
	all, err := list(d, cmd, nil)
	if err != nil {
		return "", fmt.Errorf("find folder %s: %w", typed, err)
	}
	var folders []string
	for _, v := range all {
		if isProjectFolder(v) {
			folders = append(folders, v.Name)
		}
	}
	// A folder whose last copy was given up may still have backups.
	var saved []backup.Status
	if err := d.Get(cmd, endpoint.GetBackupStatus.Path, &saved); err != nil {
		return "", fmt.Errorf("find folder %s: %w", typed, err)
	}
	for _, s := range saved {
		if path.IsAbs(s.Name) && !slices.Contains(folders, s.Name) {
			folders = append(folders, s.Name)
		}
	}
	here, err := filepath.Abs(typed)
	if err != nil {
		return "", err
	}
	found, err := matchFolder(typed, here, folders)
	if err == nil && found != here {
		fmt.Fprintln(cmd.ErrOrStderr(), printable.Line(typed+" is "+found+"."))
	}
	return found, err
}

// matchFolder returns the folder that is at here, the typed path as seen from the working directory, or else the only one that ends as typed.
func matchFolder(typed, here string, folders []string) (string, error) {
	if slices.Contains(folders, here) {
		return here, nil
	}
	matches := slices.DeleteFunc(slices.Clone(folders), func(folder string) bool { return !strings.HasSuffix(folder, "/"+path.Clean(typed)) })
	switch len(matches) {
	case 0:
		return "", errkind.NotFound(`no stack has a folder %s: name its whole path, as in "skein volume ls --cluster" or "skein backup ls"`, typed)
	case 1:
		return matches[0], nil
	}
	return "", errkind.Invalid("%s may be %s: name the whole path", typed, printable.Line(strings.Join(matches, " or ")))
}

// isProjectFolder reports whether a volume is a project folder or the spare of one.
func isProjectFolder(v volume.Volume) bool {
	_, _, isSpare := volume.ParseKeptName(v.Name)
	return v.Folder || v.Kind == volume.Bind && isSpare
}

// noteFoldersLeft follows a move, which deletes volumes on their former node but no folder.
func noteFoldersLeft(w io.Writer, moved []string, from string) {
	for _, name := range moved {
		if path.IsAbs(name) {
			fmt.Fprintln(w, printable.Line(fmt.Sprintf("%s stays on %s as a spare: Skein deletes no folder.", name, from)))
		}
	}
}
