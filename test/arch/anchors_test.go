package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	headingLine  = regexp.MustCompile(`(?m)^#{1,6} +(.*?) *$`)
	inlineLink   = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	anchoredLink = regexp.MustCompile(`\]\(([^)\s#]*)#([^)\s]+)\)`)

	// pageInMessage matches `docs/PAGE.md`, `docs/PAGE.md#ANCHOR` and `"HEADING" in docs/PAGE.md`.
	pageInMessage = regexp.MustCompile(`(?:"([^"]+)" in )?(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
)

// headingsOf returns the text of each heading of a Markdown document.
func headingsOf(text string) []string {
	var headings []string
	for _, match := range headingLine.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		headings = append(headings, inlineLink.ReplaceAllString(match[1], "$1"))
	}
	return headings
}

// anchorsOf returns the anchors that Git hosts give to a document's headings.
func anchorsOf(text string) []string {
	var anchors []string
	repeats := map[string]int{}

	for _, heading := range headingsOf(text) {
		plain := notInAnchor.ReplaceAllString(strings.ToLower(heading), "")
		anchor := strings.ReplaceAll(plain, " ", "-")

		if earlier := repeats[anchor]; earlier > 0 {
			anchors = append(anchors, fmt.Sprintf("%s-%d", anchor, earlier))
		} else {
			anchors = append(anchors, anchor)
		}
		repeats[anchor]++
	}
	return anchors
}

// brokenAnchors returns the links of a document that lead to no heading. documents has the texts by their paths from the root.
func brokenAnchors(name string, documents map[string]string) []string {
	var broken []string
	for _, match := range anchoredLink.FindAllStringSubmatch(fencedBlock.ReplaceAllString(documents[name], ""), -1) {
		file, anchor := match[1], match[2]
		if strings.Contains(file, ":") {
			continue // another site
		}

		target := name
		if file != "" {
			target = path.Join(path.Dir(name), file)
		}
		if !slices.Contains(anchorsOf(documents[target]), anchor) {
			broken = append(broken, file+"#"+anchor)
		}
	}
	return broken
}

// brokenPointers returns the places in the manual that a message names, and that do not exist.
// A message may quote only the beginning of a long heading.
func brokenPointers(message string, documents map[string]string) []string {
	var broken []string
	for _, match := range pageInMessage.FindAllStringSubmatch(message, -1) {
		quoted, page, anchor := match[1], match[2], match[3]
		text, hasPage := documents[page]

		hasHeading := slices.ContainsFunc(headingsOf(text), func(heading string) bool { return strings.HasPrefix(heading, quoted) })
		hasAnchor := anchor == "" || slices.Contains(anchorsOf(text), anchor)
		if !hasPage || !hasHeading || !hasAnchor {
			broken = append(broken, match[0])
		}
	}
	return broken
}

// readFiles returns the repository's files with a suffix, by their paths from the root. It leaves out test data.
func readFiles(t *testing.T, suffix string) map[string]string {
	t.Helper()
	const root = "../.."
	files := map[string]string{}

	for _, top := range append([]string{"README.md"}, folders...) {
		err := filepath.WalkDir(filepath.Join(root, top), func(file string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.Name() == "node_modules" || entry.Name() == "testdata":
				return fs.SkipDir
			case !strings.HasSuffix(file, suffix):
				return nil
			}

			text, err := os.ReadFile(file)
			files[strings.TrimPrefix(file, root+"/")] = string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// stringsOf returns the string literals of a Go file.
func stringsOf(t *testing.T, name, source string) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	var texts []string
	for node := range ast.Preorder(file) {
		literal, isLiteral := node.(*ast.BasicLit)
		if !isLiteral || literal.Kind != token.STRING {
			continue
		}

		text, err := strconv.Unquote(literal.Value)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		texts = append(texts, text)
	}
	return texts
}

func TestLinksLeadToHeadings(t *testing.T) {
	documents := readFiles(t, ".md")
	for name := range documents {
		for _, link := range brokenAnchors(name, documents) {
			t.Errorf("%s links to %s, which is no heading", name, link)
		}
	}
}

func TestMessagesNameHeadingsThatExist(t *testing.T) {
	documents := readFiles(t, ".md")
	pointers := 0

	for name, source := range readFiles(t, ".go") {
		isProduct := !strings.HasPrefix(name, "test/") && !strings.HasSuffix(name, "_test.go")
		if !isProduct || !strings.Contains(source, "docs/") {
			continue
		}

		for _, message := range stringsOf(t, name, source) {
			pointers += len(pageInMessage.FindAllString(message, -1))
			for _, pointer := range brokenPointers(message, documents) {
				t.Errorf("%s names %s, which does not exist: name the heading that has the text now", name, pointer)
			}
		}
	}

	if pointers == 0 {
		t.Error("no message names a page of the manual: the search is broken")
	}
}

var sampleDocuments = map[string]string{
	"docs/guides/a.md": "# A\n## Use Amazon ECR, or `ACR`\n## 3. Let's [go](b.md)\n## Limits\n### Limits\n```sh\n# A comment\n```\n",
}

func TestBrokenAnchors(t *testing.T) {
	tests := []struct {
		name, link string
		isBroken   bool
	}{
		{"punctuation is dropped", "guides/a.md#use-amazon-ecr-or-acr", false},
		{"a link in a heading counts by its text", "guides/a.md#3-lets-go", false},
		{"a repeated heading gets a number", "guides/a.md#limits-1", false},
		{"the same page", "#here", false},
		{"another site", "https://example.com/a.md#gone", false},
		{"a missing heading", "guides/a.md#gone", true},
		{"a missing heading on the same page", "#limits", true},
		{"a comment in a block", "guides/a.md#a-comment", true},
		{"a missing page", "guides/gone.md#limits", true},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			documents := maps.Clone(sampleDocuments)
			documents["docs/b.md"] = "# Here\n[text](" + test.link + ")\n"

			if broken := brokenAnchors("docs/b.md", documents); (len(broken) > 0) != test.isBroken {
				t.Errorf("broken links: %q", broken)
			}
		})
	}
}

func TestBrokenPointers(t *testing.T) {
	tests := []struct {
		name, message string
		isBroken      bool
	}{
		{"a page", "see docs/guides/a.md.", false},
		{"an anchor", "see docs/guides/a.md#limits.", false},
		{"the beginning of a heading", `See "Use Amazon ECR" in docs/guides/a.md`, false},
		{"a missing page", "see docs/guides/gone.md", true},
		{"a missing anchor", "see docs/guides/a.md#gone", true},
		{"a missing heading", `see "Gone" in docs/guides/a.md`, true},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if broken := brokenPointers(test.message, sampleDocuments); (len(broken) > 0) != test.isBroken {
				t.Errorf("broken pointers: %q", broken)
			}
		})
	}
}
