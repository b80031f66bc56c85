package apidoc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli"
	"skein/cmd/daemon"
	"skein/cmd/demo"
	"skein/cmd/dev"
)

const generated = "<!-- Made by: go test ./test/apidoc -update -->\n"

var inCell = strings.NewReplacer("|", `\|`, "\n", " ")

func TestCommandsPage(t *testing.T) {
	var b strings.Builder
	b.WriteString(generated + "# Commands\n\n`skein COMMAND --help` and the man pages have the flags. [The command line](cli.md) has what they share.\n\n| command | what it does |\n|---|---|\n")
	var list func(*cobra.Command)
	list = func(group *cobra.Command) {
		for _, c := range group.Commands() {
			if c.IsAvailableCommand() {
				fmt.Fprintf(&b, "| `%s %s` | %s |\n", group.CommandPath(), inCell.Replace(strings.Join(strings.Fields(c.Use), " ")), inCell.Replace(c.Short))
				list(c)
			}
		}
	}
	list(cli.New("", daemon.Command(""), dev.Command(), demo.Command()))
	current(t, "docs/reference/commands.md", b.String())
}

func TestDaemonPage(t *testing.T) {
	var b strings.Builder
	b.WriteString(generated + "# Daemon settings\n\nEach flag of `skein daemon` is also an environment variable (`--state-dir` is `SKEIN_STATE_DIR`) and a key of `/etc/skein/daemon.json`.\n\n" +
		"| flag | default | what it does |\n|---|---|---|\n")
	daemon.Command("").LocalFlags().VisitAll(func(f *pflag.Flag) {
		value := strings.Trim(f.DefValue, "[]")
		if f.Name == "hostname" {
			value = "the machine's"
		}
		if !f.Hidden {
			fmt.Fprintf(&b, "| `--%s` | %s | %s |\n", f.Name, value, inCell.Replace(f.Usage))
		}
	})
	current(t, "docs/reference/daemon.md", b.String())
}
