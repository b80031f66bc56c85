package cli

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// wholeRoot has stand-ins for the commands that cmd/skein brings, and one that no group names.
func wholeRoot() *cobra.Command {
	var extra []*cobra.Command
	for _, name := range []string{"daemon", "dev", "demo", "brand-new"} {
		extra = append(extra, &cobra.Command{Use: name, Short: "Stand in", Run: func(*cobra.Command, []string) {}})
	}
	return New("test", extra...)
}

func printedBy(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := wholeRoot()
	root.SetOut(&out)

	if code := Run(t.Context(), root, args, &out); code != 0 {
		t.Fatalf("skein %v exits with %d: %s", args, code, &out)
	}
	return out.String()
}

func TestHelpFitsOneScreen(t *testing.T) {
	help := printedBy(t, "--help")
	if lines := strings.Count(help, "\n"); lines > 50 {
		t.Errorf("the help has %d lines:\n%s", lines, help)
	}
	for line := range strings.SplitSeq(help, "\n") {
		if utf8.RuneCountInString(line) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
	if !strings.Contains(help, "--like") {
		t.Error("the help does not name run --like")
	}
}

func TestHelpLeadsToEveryCommand(t *testing.T) {
	root := wholeRoot()
	pages := printedBy(t, "--help")
	for _, topic := range regexp.MustCompile(`skein help (\w+)`).FindAllStringSubmatch(pages, -1) {
		if child(root, topic[1]) != nil {
			t.Errorf("the topic %s hides the help of a command", topic[1])
		}
		pages += printedBy(t, "help", topic[1])
	}

	completed := "\n" + printedBy(t, cobra.ShellCompNoDescRequestCmd, "")
	for _, c := range root.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if !regexp.MustCompile(`(?m)^  ` + c.Name() + ` +[A-Z]`).MatchString(pages) {
			t.Errorf("no page lists %s with a description", c.Name())
		}
		if !strings.Contains(completed, "\n"+c.Name()+"\n") {
			t.Errorf("Tab does not offer %s", c.Name())
		}
	}
	if !strings.Contains(pages, "--tlscacert") {
		t.Error("no page lists the options")
	}
}

func TestHelpOfACommand(t *testing.T) {
	tests := []struct{ name, args, want string }{
		{"one of a topic", "ps --help", "Usage:  skein ps"},
		{"by the help command", "help service create", "Usage:  skein service create"},
		{"the root", "help", "First steps:"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := printedBy(t, strings.Fields(test.args)...); !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %q", got, test.want)
			}
		})
	}
}

func TestHelpHasOneFirstStepForEachCase(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can run a development cluster")
	}

	_, rest, _ := strings.Cut(printedBy(t, "--help"), "First steps:\n")
	section, _, _ := strings.Cut(rest, "\n\n")
	steps := strings.Split(section, "\n")
	if len(steps) != 2 || !strings.Contains(steps[0], "skein dev up") || !strings.Contains(steps[1], "skein machine add") {
		t.Errorf("the first steps are %q, want dev up and machine add", steps)
	}
}

func TestHelpSaysSwarmOnlyForTheCommandOrDockersProduct(t *testing.T) {
	var help strings.Builder
	root := wholeRoot()
	root.SetOut(&help)

	visit(root, func(c *cobra.Command) {
		if c.CommandPath() == "skein migrate" {
			return // It reads from Docker Swarm.
		}

		help.Reset()
		if err := c.Help(); err != nil {
			t.Fatal(err)
		}

		unwrapped := strings.Join(strings.Fields(help.String()), " ")
		rest := strings.ReplaceAll(unwrapped, "skein swarm", "")
		if strings.Contains(strings.ToLower(rest), "swarm") {
			t.Errorf("the help of %q says swarm:\n%s", c.CommandPath(), &help)
		}
	})
}

// Typing --resolve-image always also updates databases, which a deploy without the flag does not.
func TestHelpDoesNotShowAlwaysAsTheDefaultOfResolveImage(t *testing.T) {
	for _, name := range []string{"deploy", "plan"} {
		t.Run(name, func(t *testing.T) {
			help := strings.Join(strings.Fields(printedBy(t, name, "--help")), " ")
			if strings.Contains(help, `(default "always")`) || !strings.Contains(help, "except for databases with data") {
				t.Errorf("the help misstates the default: %s", help)
			}
		})
	}
}
