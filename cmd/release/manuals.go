package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"skein/cmd/cli"
	"skein/cmd/daemon"
	"skein/cmd/demo"
	"skein/cmd/dev"
	"skein/cmd/release/packaging"
)

// manPages returns a page for each command. They are made from the commands themselves, which is why this program builds only on Linux.
func manPages(build *packaging.Build) (packaging.Tree, error) {
	pages := packaging.Tree{}
	root := cli.New(build.Version, daemon.Command(build.Version), dev.Command(), demo.Command())
	return pages, addManPages(pages, build, root)
}

// addManPages adds the pages of a command and of those below it.
func addManPages(pages packaging.Tree, build *packaging.Build, cmd *cobra.Command) error {
	// Help texts are plain, and the generator reads Markdown.
	plain := strings.NewReplacer(`\`, `\\`, "<", `\<`, "*", `\*`, "_", `\_`)
	cmd.Long = plain.Replace(cmd.Long)
	cmd.DisableAutoGenTag = true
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
	header := &doc.GenManHeader{Section: "1", Date: &build.Time, Source: "Skein " + build.Version, Manual: "Skein Manual"}
	if err := errors.Join(doc.GenMan(cmd, header, z), z.Close()); err != nil {
		return err
	}
	pages["share/man/man1/"+strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1.gz"] = page.Bytes()
	for _, c := range cmd.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if err := addManPages(pages, build, c); err != nil {
			return err
		}
	}
	return nil
}
