package arch

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	shellBlock   = regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```")
	hereDocument = regexp.MustCompile(`(?:^|[^<])<<-? *['"]?(\w+)`)

	// Escapes and quoted strings match too, so that a # inside them is passed over.
	quotedOrComment = regexp.MustCompile(`(?s)\\.|'[^']*'|"(?:\\.|[^"\\])*"|(?:^|[\s;])(#[^\n]*)`)
)

// shellComments returns the comments in a page's blocks of commands.
func shellComments(page string) []string {
	var comments []string
	for _, block := range shellBlock.FindAllStringSubmatch(page, -1) {
		commands := strings.TrimSpace(block[1])
		if strings.HasPrefix(commands, "#!") { // A whole script is saved, not pasted.
			continue
		}

		for _, match := range quotedOrComment.FindAllStringSubmatch(withoutHereDocuments(commands), -1) {
			if match[1] != "" {
				comments = append(comments, match[1])
			}
		}
	}
	return comments
}

func withoutHereDocuments(commands string) string {
	var kept strings.Builder
	delimiter := ""

	for line := range strings.Lines(commands) {
		switch delimiter {
		case "":
			kept.WriteString(line)
			if match := hereDocument.FindStringSubmatch(line); match != nil {
				delimiter = match[1]
			}
		case strings.TrimSpace(line):
			delimiter = ""
		}
	}
	return kept.String()
}

// An interactive zsh, the shell of macOS, passes a pasted comment to the command as arguments.
func TestCommandsHaveNoComments(t *testing.T) {
	repository := os.DirFS("../..")
	check := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}

		page, err := fs.ReadFile(repository, name)
		if err != nil {
			return err
		}

		for _, comment := range shellComments(string(page)) {
			t.Errorf("%s: zsh does not ignore the comment %q: move it into the text", name, comment)
		}
		return nil
	}

	for _, root := range []string{"README.md", "docs"} {
		if err := fs.WalkDir(repository, root, check); err != nil {
			t.Fatal(err)
		}
	}
}

func TestShellComments(t *testing.T) {
	for _, c := range []struct {
		name, language, block string
		want                  []string
	}{
		{"after a command", "sh", "skein ui  # it's local\nls # it's empty", []string{"# it's local", "# it's empty"}},
		{"on its own line", "sh", "# first\nls", []string{"# first"}},
		{"quoted or escaped", "sh", `echo 'a # b' "c \" # d" \#`, nil},
		{"in a string of two lines", "sh", "echo 'a\n# b'", nil},
		{"inside a word", "sh", "curl http://a/#b", nil},
		{"in and after a here-document", "sh", "cat <<'END'\n# in\nEND\nls # after", []string{"# after"}},
		{"after a here-string", "sh", "cat <<<word\nls # after", []string{"# after"}},
		{"in a whole script", "sh", "#!/bin/sh\n# why\nls", nil},
		{"in another language", "yaml", "a: b # why", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := shellComments("# Title\n\n```" + c.language + "\n" + c.block + "\n```\n")
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
