package control

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// docs/reference/labels.md documents the options that there are, each for the kinds of objects that it belongs to, and no others.
func TestOptionsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/labels.md")
	if err != nil {
		t.Fatal(err)
	}
	var written, known []string
	row := regexp.MustCompile("(?m)^\\| `(skein\\.[a-z.-]+)(?:=[^`]*)?` \\| ([^|]*) \\|")
	tables, _, _ := strings.Cut(string(text), "## All labels") // test/apidoc makes that list
	for _, m := range row.FindAllStringSubmatch(tables, -1) {
		on, _, _ := strings.Cut(m[2], " (")
		for kind := range strings.SplitSeq(on, ", ") {
			written = append(written, m[1]+" of a "+kind)
		}
	}
	for _, o := range options() {
		known = append(known, o.name+" of a "+o.on)
	}
	slices.Sort(written)
	slices.Sort(known)
	if !slices.Equal(written, known) {
		t.Errorf("docs/reference/labels.md has\n%s\nthere are\n%s", strings.Join(written, "\n"), strings.Join(known, "\n"))
	}
}
