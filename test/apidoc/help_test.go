package apidoc

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"skein/cmd/cli"
	"skein/cmd/daemon"
	"skein/cmd/demo"
	"skein/cmd/dev"
)

func TestHelpFits80Columns(t *testing.T) {
	root := cli.New("", daemon.Command(""), dev.Command(), demo.Command())
	root.InitDefaultCompletionCmd()
	checkHelp(t, root)
}

// checkHelp checks a command and all commands below it.
func checkHelp(t *testing.T, cmd *cobra.Command) {
	var help strings.Builder
	cmd.SetOut(&help)
	if err := cmd.Help(); err != nil || !strings.HasPrefix(help.String(), "Usage:  skein") {
		t.Errorf("%s has no help: %v", cmd.CommandPath(), err)
	}

	for line := range strings.SplitSeq(help.String(), "\n") {
		if utf8.RuneCountInString(strings.ReplaceAll(line, "\t", "        ")) > 80 {
			t.Errorf("%s: too wide: %s", cmd.CommandPath(), line)
		}
	}
	if strings.Contains(cmd.Example, " #") {
		t.Errorf("%s: zsh would take the comment in an example for arguments", cmd.CommandPath())
	}

	for _, below := range cmd.Commands() {
		checkHelp(t, below)
	}
}
