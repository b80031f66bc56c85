// Package manual runs the commands of the manual's pages as they are written. README.md says how to add a page.
package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// frameworksFolder has the recipes. They need stand-ins for official images, and are all slow.
const frameworksFolder = "frameworks"

func isRecipe(name string) bool { return strings.HasPrefix(name, frameworksFolder+"/") }

// pages returns names such as "guides/cron".
func pages(t *testing.T) (names []string) {
	for _, folder := range []string{"start", "guides", frameworksFolder} {
		files, err := os.ReadDir("../../docs/" + folder)
		check(t, err)
		for _, f := range files {
			if name, ok := strings.CutSuffix(f.Name(), ".md"); ok {
				names = append(names, folder+"/"+name)
			}
		}
	}
	// Pages about operation are tested if they have a script.
	scripts, err := filepath.Glob("operate/*.sh")
	check(t, err)
	for _, script := range scripts {
		names = append(names, strings.TrimSuffix(script, ".sh"))
	}
	return append(names, transcriptsPage)
}

// pageFile returns the path of a page's text. The transcripts are played like a page, but are not part of the manual.
func pageFile(name string) string {
	if name == transcriptsPage {
		return "testdata/deploy-output.md"
	}
	return "../../docs/" + name + ".md"
}

// command is a line of a page. The last one of a block can have the output that the page shows for it.
type command struct{ line, output string }

// commandBlocks returns the lines of each fenced block that is not marked as data.
func commandBlocks(page string) (blocks [][]command, err error) {
	parts := strings.Split(page, "```")
	for i := 1; i < len(parts); i += 2 {
		language, body, _ := strings.Cut(parts[i], "\n")
		switch language {
		case "yaml", "json", "python", "dockerfile", "text", "mermaid", "ruby", "php", "js", "ts", "nginx":
		case "output":
			if len(blocks) == 0 {
				return nil, fmt.Errorf("no command stands before the output: %s", body)
			}
			block := blocks[len(blocks)-1]
			last := &block[len(block)-1]
			last.output += body
		default:
			var block []command
			for line := range strings.SplitSeq(strings.TrimSpace(body), "\n") {
				block = append(block, command{line: line})
			}
			blocks = append(blocks, block)
		}
	}
	return blocks, nil
}

// take removes the first line that has the text, and those before it in its block. It returns them as one command.
func take(blocks [][]command, text string) (taken command, found bool) {
	for i, block := range blocks {
		at := slices.IndexFunc(block, func(c command) bool { return strings.Contains(c.line, text) })
		if at < 0 {
			continue
		}
		var lines []string
		for _, c := range block[:at+1] {
			lines = append(lines, c.line)
		}
		blocks[i] = block[at+1:]
		return command{line: strings.Join(lines, "\n"), output: block[at].output}, true
	}
	return command{}, false
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// expand puts a page's commands in the place of the script's @run lines. It fails unless each command is run or has a reason.
func expand(page, script string) (string, error) {
	blocks, err := commandBlocks(page)
	if err != nil {
		return "", err
	}
	var program strings.Builder
	var faults []error
	for line := range strings.Lines(script) {
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if verb != "@run" && verb != "@skip" {
			program.WriteString(line)
			continue
		}
		text, reason, _ := strings.Cut(rest, " # ")
		taken, found := take(blocks, text)
		switch {
		case !found:
			faults = append(faults, fmt.Errorf("%s %s: the page has no such command left", verb, text))
		case verb == "@run":
			fmt.Fprintf(&program, "type_in %s\n", shellQuote(taken.line))
			if taken.output != "" {
				fmt.Fprintf(&program, "shows %s\n", shellQuote(taken.output))
			}
		case reason == "":
			faults = append(faults, fmt.Errorf("@skip %s: give a reason after #", text))
		case taken.output != "" && !strings.HasPrefix(reason, "Test"):
			faults = append(faults, fmt.Errorf("@skip %s: the page shows its output, so run it, or begin the reason with the test that compares it", text))
		}
	}
	for _, left := range slices.Concat(blocks...) {
		faults = append(faults, fmt.Errorf("no @run or @skip for: %s", left.line))
	}
	return program.String(), errors.Join(faults...)
}

var includeLine = regexp.MustCompile(`(?m)^@include (\S+)$`)

// includePages returns the text of the further pages whose commands a script takes on, such as a guide's reference.
// In the returned script, their blocks are open to "yaml" and "code" too.
func includePages(t *testing.T, script string) (text, newScript string) {
	for _, match := range includeLine.FindAllStringSubmatch(script, -1) {
		page, err := os.ReadFile(pageFile(match[1]))
		check(t, err)
		text += string(page)
	}

	return text, includeLine.ReplaceAllString(script, `pages+=("$$REPOSITORY/docs/$1.md")`)
}

// program returns what bash runs for a page; it is empty if there is nothing to run.
func program(t *testing.T, name string) string {
	page, err := os.ReadFile(pageFile(name))
	check(t, err)
	script, err := os.ReadFile(name + ".sh")
	if !errors.Is(err, os.ErrNotExist) {
		check(t, err)
	}

	included, ownScript := includePages(t, string(script))
	text, err := expand(string(page)+included, ownScript)
	if err != nil {
		t.Errorf("test/manual/%s.sh does not fit %s:\n%v", name, pageFile(name), err)
		return ""
	}
	return text
}

func TestEveryCommandIsListed(t *testing.T) {
	names := pages(t)
	for _, name := range names {
		program(t, name)
	}
	scripts, err := filepath.Glob("*/*.sh")
	check(t, err)
	for _, script := range scripts {
		if !slices.Contains(names, strings.TrimSuffix(script, ".sh")) {
			t.Errorf("%s has no page", script)
		}
	}
}

func TestExpand(t *testing.T) {
	const page = "```sh\none\ntwo\n```\n```yaml\nkey: value\n```\n```\nthree\n```\n"
	for script, want := range map[string]string{
		"@run two\ncheck\n@skip three # why": "type_in 'one\ntwo'\ncheck\n<nil>",
		"@run two":                           "no @run or @skip for: three",
		"@run one\n@run three":               "no @run or @skip for: two",
		"@run two\n@skip three":              "give a reason",
		"@run two\n@run three\n@run one":     "no such command",
	} {
		if got := fmt.Sprint(expand(page, script)); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestExpandOutput(t *testing.T) {
	const page = "```sh\none\ntwo\n```\nIt prints:\n```output\nit's 2\n```\n"
	for script, want := range map[string]string{
		"@run one\n@run two":       "type_in 'one'\ntype_in 'two'\nshows 'it'\\''s 2\n'\n<nil>",
		"@skip two # too slow":     "the page shows its output",
		"@skip two # TestMachines": "<nil>",
	} {
		if got := fmt.Sprint(expand(page, script)); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
