package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"skein/cmd/cli"
	"skein/cmd/daemon"
	"skein/cmd/demo"
	"skein/cmd/dev"
)

// writeManuals writes the manual, man pages and completions. The completions ask skein, and so know the cluster's names.
func (r *release) writeManuals() error {
	root := cli.New(r.version, daemon.Command(r.version), dev.Command(), demo.Command())
	var bash, zsh, fish bytes.Buffer
	if err := errors.Join(root.GenBashCompletionV2(&bash, true), root.GenZshCompletion(&zsh), root.GenFishCompletion(&fish, true)); err != nil {
		return err
	}
	share := filepath.Join(r.tree, "share")
	return errors.Join(
		writeFile(filepath.Join(share, "bash-completion/completions/skein"), bash.Bytes()),
		writeFile(filepath.Join(share, "zsh/site-functions/_skein"), zsh.Bytes()),
		writeFile(filepath.Join(share, "fish/vendor_completions.d/skein.fish"), fish.Bytes()),
		os.CopyFS(filepath.Join(share, "doc/skein"), os.DirFS("docs")),
		r.writeManPages(root))
}

// writeManPages writes the pages of a command and of those below it.
func (r *release) writeManPages(cmd *cobra.Command) error {
	// Help texts are plain, and the generator reads Markdown.
	plain := strings.NewReplacer(`\`, `\\`, "<", `\<`, "*", `\*`, "_", `\_`)
	cmd.Long, cmd.DisableAutoGenTag = plain.Replace(cmd.Long), true
	home, _ := os.UserHomeDir()
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		f.Usage = plain.Replace(f.Usage)
		// Some defaults are those of the machine that builds.
		f.DefValue = strings.Replace(f.DefValue, home+"/.docker", "~/.docker", 1)
		if f.Name == "hostname" && f.DefValue != "" {
			f.DefValue = "$HOSTNAME"
		}
	})
	var page bytes.Buffer
	z := gzip.NewWriter(&page)
	header := &doc.GenManHeader{Section: "1", Date: &r.time, Source: "Skein " + r.version, Manual: "Skein Manual"}
	if err := errors.Join(doc.GenMan(cmd, header, z), z.Close()); err != nil {
		return err
	}
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			if err := r.writeManPages(c); err != nil {
				return err
			}
		}
	}
	return writeFile(filepath.Join(r.tree, "share/man/man1", strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1.gz"), page.Bytes())
}
