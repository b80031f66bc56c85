package deploy

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// ReplaceStackConfig keeps the flags of Docker's stack config, and lets it print the files of a deployed stack too.
func ReplaceStackConfig(c daemon.Client, cmd *cobra.Command) {
	cmd.Use = "config [OPTIONS] [STACK]"
	cmd.Short = "Print a stack's deployed Compose files, or merge local ones"
	cmd.Long = "Print the Compose files of a deployed stack as they were written, without the values of variables.\n" +
		"With --compose-file instead of a stack, print local files merged into one, with their variables replaced."
	cmd.Example = "  skein stack config shop\n  skein stack config -c compose.yaml -c staging.yaml"
	cmd.Args = cobra.MaximumNArgs(1)
	cmd.ValidArgsFunction = completeStacks(c)

	f := readerFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return printMergedFiles(cmd, f)
		}

		for _, flag := range []string{"compose-file", "env-file", "profile", "reader"} {
			if cmd.Flags().Changed(flag) {
				return fmt.Errorf("--%s is for local files: leave it out to print the deployed files, or leave out the stack's name", flag)
			}
		}
		return printDeployedFiles(c, cmd, args[0])
	}
}

func printMergedFiles(cmd *cobra.Command, f *files) error {
	f.in.Files, _ = cmd.Flags().GetStringSlice("compose-file")
	source, err := stack.Open(f.input(cmd))
	if err != nil {
		return err
	}

	raw, _ := cmd.Flags().GetBool("skip-interpolation")
	text, err := source.Config(cmd.Context(), raw)
	if err == nil {
		_, err = cmd.OutOrStdout().Write(text)
	}
	return err
}

func printDeployedFiles(c daemon.Client, cmd *cobra.Command, name string) error {
	var record project.Record
	if err := c.Get(cmd, stackPath(name, "record"), &record); err != nil {
		return err
	}
	text, err := deployedFiles(name, record.Source)
	if err != nil {
		return err
	}

	// Somebody else may have written the files, so they must not control a terminal. A pipe gets them unchanged.
	if isTerminal := output.Width(cmd.OutOrStdout()) > 0; isTerminal {
		text = printable.Text(text)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), text)
	return err
}

// documentStart matches a file that has its own "---" before its content.
var documentStart = regexp.MustCompile(`\A(\s*(#.*)?\n)*---\s`)

// deployedFiles returns a single file as it is, and several as YAML documents that each name their file.
func deployedFiles(stack string, source *project.Source) (string, error) {
	switch {
	case source == nil || len(source.Files) == 0:
		return "", fmt.Errorf(`the cluster has no Compose files of stack %q: check the name with "skein stack ls", or store them with "skein deploy"`, stack)
	case source.Outdated:
		return "", fmt.Errorf(`the cluster's Compose files of stack %q are outdated, because a later deploy came without files, `+
			`as "docker stack deploy" does: store the current ones with "skein deploy"`, stack)
	case len(source.Files) == 1:
		return source.Files[0].Text, nil
	}

	var text strings.Builder
	for _, file := range source.Files {
		if !documentStart.MatchString(file.Text) { // A second marker would add an empty document.
			text.WriteString("---\n")
		}
		fmt.Fprintf(&text, "# %s\n%s\n", printable.Line(file.Name), strings.TrimSuffix(file.Text, "\n"))
	}
	return text.String(), nil
}
