package arch

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// folders are those with code or documents. Whatever else lies in a checkout is none of this test's business.
var folders = []string{"agent", "cmd", "docs", "manager", "overlay", "runtime", "scheduler", "test"}

var (
	codeSpan   = regexp.MustCompile("`[^`\n]+`")
	codeBlock  = regexp.MustCompile("(?ms)^```.*?^```|^(?:    |\t).*?$")
	linkTarget = regexp.MustCompile(`\]\(([^)\s#]+)[^)]*\)`)
	word       = regexp.MustCompile(`[\w./-]+`)
	testName   = regexp.MustCompile(`^(?:Test|Fuzz|Benchmark)[A-Z]\w*$`)
	testFunc   = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)[A-Z]\w*)\(`)
	sourceFile = regexp.MustCompile(`^[\w./-]*\w\.(?:go|md|proto)$`)
	symbol     = regexp.MustCompile(`\.[A-Z]\w*$`) // of a package
	inFolder   = regexp.MustCompile(`^(?:` + strings.Join(folders, "|") + `)/`)
	date       = regexp.MustCompile(`\b20\d\d-\d\d-\d\d\b`)
)

// faults lists what a Markdown file says wrongly of the repository: links, source files, folders and tests that do not exist, and dates, which git
// has. name is the file's path from the root of the repository; exists knows such paths and the names of tests. In code, a file is named from the
// document's folder or from the root, and a folder from the root.
func faults(name, text string, exists func(string) bool) []string {
	var out []string
	dir := path.Dir(name)
	for _, m := range linkTarget.FindAllStringSubmatch(text, -1) {
		if !strings.Contains(m[1], ":") && !exists(path.Join(dir, m[1])) {
			out = append(out, "links to "+m[1]+", which does not exist")
		}
	}
	code := append(codeSpan.FindAllString(codeBlock.ReplaceAllString(text, ""), -1), codeBlock.FindAllString(text, -1)...)
	for _, w := range word.FindAllString(strings.Join(code, "\n"), -1) {
		w = symbol.ReplaceAllString(strings.TrimSuffix(w, "/..."), "")
		local := strings.TrimPrefix(w, "./")
		missing := false
		switch {
		case testName.MatchString(w):
			missing = !exists(w)
		case inFolder.MatchString(local):
			missing = !exists(path.Clean(local)) && !exists(path.Join(dir, w))
		case sourceFile.MatchString(w) && !path.IsAbs(w):
			missing = !exists(path.Join(dir, w)) && !exists(path.Clean(w))
		}
		if missing {
			out = append(out, "names "+w+", which does not exist")
		}
	}
	for _, d := range date.FindAllString(codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), ""), -1) {
		out = append(out, "has the date "+d+": describe how things are, git knows since when")
	}
	return out
}

// TestDocuments checks every Markdown file of the repository.
func TestDocuments(t *testing.T) {
	const root = "../.."
	names := map[string]bool{}
	documents, err := filepath.Glob(filepath.Join(root, "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range documents {
		names[filepath.Base(d)] = true
	}
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join(root, folder), func(file string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			name, err := filepath.Rel(root, file)
			if err != nil {
				return err
			}
			names[name] = true
			switch {
			case d.Name() == "node_modules":
				return fs.SkipDir
			case strings.Contains(name, "testdata"):
			case strings.HasSuffix(name, ".md"):
				documents = append(documents, file)
			case strings.HasSuffix(name, "_test.go"):
				src, err := os.ReadFile(file)
				if err != nil {
					return err
				}
				for _, m := range testFunc.FindAllSubmatch(src, -1) {
					names[string(m[1])] = true
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range documents {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := filepath.Rel(root, file)
		for _, f := range faults(name, string(text), func(s string) bool { return names[s] }) {
			t.Errorf("%s %s", name, f)
		}
	}
}

func TestArchitectureShowsEveryFolder(t *testing.T) {
	page, err := os.ReadFile("../../docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range load(t) {
		parts := strings.Split(p.ImportPath, "/")[1:]
		folder := path.Join(parts[:min(len(parts), 2)]...)
		if parts[0] != "test" && !strings.Contains(string(page), "`"+folder+"`") {
			t.Errorf("docs/architecture.md lacks %s", folder)
		}
	}
}

func TestFaults(t *testing.T) {
	there := []string{"docs/reference/limits.md", "overlay/dns", "overlay/dns/server.go", "overlay/config.go", "TestMesh"}
	for _, c := range []struct {
		text string
		want int
	}{
		{"[Limits](../docs/reference/limits.md#volumes), [elsewhere](https://example.com/no.md), [below](#here)", 0},
		{"[Limits](limits.md)", 1},
		{"`config.go`, `overlay/dns/server.go`, `dns/server.go`, `overlay/dns`, `go test ./overlay/dns/... -run TestMesh`", 0},
		{"`gone.go`", 1},
		{"`overlay/gone.go`", 1},
		{"`overlay/gone`", 1},
		{"`TestGone`", 1},
		{"    go run ./test/gone\n", 1},
		{"```sh\ngo test ./overlay/dns -run TestGone\n```\n", 1},
		{"`/etc/overlay/x`, `node.json`, TestGone, `cluster/raft`, `overlay.Driver`, `overlay/dns.Server`", 0},
		{"- 2026-11-21 Rules have a digest.", 1},
		{"`skein-2026-11-21.age`, CVE-2019-13139", 0},
	} {
		got := faults("overlay/DESIGN.md", c.text, func(s string) bool { return slices.Contains(there, s) })
		if len(got) != c.want {
			t.Errorf("%q: got %q, want %d faults", c.text, got, c.want)
		}
	}
}
