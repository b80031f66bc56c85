// Package manual runs the commands of docs/start and docs/guides as they are written. README.md says how to add a page.
package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// pages returns names such as "guides/cron".
func pages(t *testing.T) (names []string) {
	for _, folder := range []string{"start", "guides"} {
		files, err := os.ReadDir("../../docs/" + folder)
		check(t, err)
		for _, f := range files {
			if name, ok := strings.CutSuffix(f.Name(), ".md"); ok {
				names = append(names, folder+"/"+name)
			}
		}
	}
	return names
}

// commandBlocks returns the lines of each fenced block that is not marked as data.
func commandBlocks(page string) (blocks [][]string) {
	for i, part := range strings.Split(page, "```") {
		language, body, _ := strings.Cut(part, "\n")
		if i%2 == 1 && !slices.Contains([]string{"yaml", "json", "text"}, language) {
			blocks = append(blocks, strings.Split(strings.TrimSpace(body), "\n"))
		}
	}
	return blocks
}

// take removes the first line that has the text, and those before it in its block.
func take(blocks [][]string, text string) []string {
	for i, lines := range blocks {
		if at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) }); at >= 0 {
			blocks[i] = lines[at+1:]
			return lines[:at+1]
		}
	}
	return nil
}

// expand puts a page's commands in the place of the script's @run lines. It fails unless each command is run or has a reason.
func expand(page, script string) (string, error) {
	blocks := commandBlocks(page)
	var program strings.Builder
	var faults []error
	for line := range strings.Lines(script) {
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if verb != "@run" && verb != "@skip" {
			program.WriteString(line)
			continue
		}
		text, reason, _ := strings.Cut(rest, " # ")
		switch commands := take(blocks, text); {
		case commands == nil:
			faults = append(faults, fmt.Errorf("%s %s: the page has no such command left", verb, text))
		case verb == "@run":
			fmt.Fprintf(&program, "type_in '%s'\n", strings.ReplaceAll(strings.Join(commands, "\n"), "'", `'\''`))
		case reason == "":
			faults = append(faults, fmt.Errorf("@skip %s: give a reason after #", text))
		}
	}
	for _, command := range slices.Concat(blocks...) {
		faults = append(faults, fmt.Errorf("no @run or @skip for: %s", command))
	}
	return program.String(), errors.Join(faults...)
}

// program returns what bash runs for a page; it is empty if there is nothing to run.
func program(t *testing.T, name string) string {
	page, err := os.ReadFile("../../docs/" + name + ".md")
	check(t, err)
	script, err := os.ReadFile(name + ".sh")
	if !errors.Is(err, os.ErrNotExist) {
		check(t, err)
	}
	text, err := expand(string(page), string(script))
	if err != nil {
		t.Errorf("test/manual/%s.sh does not fit docs/%[1]s.md:\n%v", name, err)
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

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
