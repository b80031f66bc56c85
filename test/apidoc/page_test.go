// Package apidoc makes the tables of docs/reference/docker-api.md from moby's API, and checks their decisions against the code. From the table in
// manager/api/endpoint it makes docs/openapi.yaml and docs/reference/skein-api.md, and checks that each row has one handler.
// It also makes the pages of the commands and of the daemon's settings.
package apidoc

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const page = "../../docs/reference/docker-api.md"

var (
	update  = flag.Bool("update", false, "rewrite what is generated; new names are marked as undecided")
	row     = regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\| (.+) \\|$")
	decided = regexp.MustCompile(`^(honoured|(in part|no effect|refused): .+)$`)
)

// item is a parameter of a route, or a field of a type.
type item struct{ of, name string }

// decisions are the last column of the page's tables.
type decisions map[item]string

func parse(text string) decisions {
	d := decisions{}
	for _, m := range row.FindAllStringSubmatch(text, -1) {
		for name := range strings.SplitSeq(m[2], ", ") {
			d[item{m[1], name}] = m[3]
		}
	}
	return d
}

// rows has a line for each route or type and decision. Routes are sorted by path.
func (d decisions) rows(s surface) string {
	key := func(of string) string { return of[strings.Index(of, " ")+1:] + " " + of }
	var b strings.Builder
	for _, of := range slices.SortedFunc(maps.Keys(s), func(x, y string) int { return cmp.Compare(key(x), key(y)) }) {
		names := map[string][]string{}
		for _, name := range s[of] {
			decision := cmp.Or(d[item{of, name}], "undecided")
			names[decision] = append(names[decision], name)
		}
		for _, decision := range slices.Sorted(maps.Keys(names)) {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", of, strings.Join(names[decision], ", "), decision)
		}
	}
	return b.String()
}

func TestEverythingIsDecided(t *testing.T) {
	have := read(t, page)
	d := parse(have)
	want, _, _ := strings.Cut(have, "## Routes\n")
	want += "## Routes\n\n| Route | Parameters | Decision |\n|---|---|---|\n" + d.rows(routes(t)) +
		"\n## Fields of requests\n\n| Type | Fields | Decision |\n|---|---|---|\n" + d.rows(fields(d))
	for it, decision := range parse(want) {
		if !decided.MatchString(decision) {
			t.Errorf("%s of %s is %s: honour it or refuse it, and say so in docs/reference/docker-api.md", it.name, it.of, decision)
		}
	}
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if have != want {
		t.Error("docs/reference/docker-api.md is out of date: run go test ./test/apidoc -update")
	}
}
