package arch

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// relativeImport matches the path in an import, a re-export or a call of import().
var relativeImport = regexp.MustCompile(`\b(?:from|import)[\s(]*['"](\.[^'"]+)['"]`)

// docComment matches JSDoc, whose imports of types load nothing.
var docComment = regexp.MustCompile(`(?s)/\*\*.*?\*/`)

// scriptImports maps each JavaScript module to those that it loads.
func scriptImports(t *testing.T, files fs.FS) map[string][]string {
	t.Helper()
	imports := map[string][]string{}
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		isOurScript := path.Ext(name) == ".js" && !strings.HasPrefix(name, "lib/")
		if err != nil || !isOurScript {
			return err
		}

		source, err := fs.ReadFile(files, name)
		code := docComment.ReplaceAllString(string(source), "")
		for _, found := range relativeImport.FindAllStringSubmatch(code, -1) {
			imports[name] = append(imports[name], path.Join(path.Dir(name), found[1]))
		}
		return err
	})
	if err != nil || len(imports) == 0 {
		t.Fatalf("read the imports of %d modules: %v", len(imports), err)
	}
	return imports
}

// importCycles returns chains of imports that lead back to their first module.
func importCycles(imports map[string][]string) []string {
	var cycles []string
	visited := map[string]bool{}

	var follow func(importers []string, module string)
	follow = func(importers []string, module string) {
		chain := append(slices.Clone(importers), module)
		if start := slices.Index(importers, module); start >= 0 {
			cycles = append(cycles, strings.Join(chain[start:], " -> "))
		}
		if visited[module] {
			return
		}
		visited[module] = true
		for _, imported := range imports[module] {
			follow(chain, imported)
		}
	}

	for _, module := range slices.Sorted(maps.Keys(imports)) {
		follow(nil, module)
	}
	return cycles
}

// In a cycle, the order of loading decides whether an imported constant has its value yet.
func TestWebUIHasNoImportCycle(t *testing.T) {
	for _, cycle := range importCycles(scriptImports(t, os.DirFS("../../cmd/cli/ui/static"))) {
		t.Errorf("%s: move what these modules share into one that imports none of them", cycle)
	}
}

func TestImportCyclesAreFound(t *testing.T) {
	tests := []struct {
		name, view string
		want       int
	}{
		{"a shared module", "import {h} from '../dom.js';", 0},
		{"only a type", "/** @type {import('../main.js').Page} */", 0},
		{"an import of several lines", "import {\n  page,\n} from '../main.js';", 1},
		{"a re-export", `export * from "../main.js";`, 1},
		{"a dynamic import", "await import('../main.js');", 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			files := fstest.MapFS{
				"main.js":       {Data: []byte("import './dom.js';\nimport './views/view.js';")},
				"views/view.js": {Data: []byte(test.view)},
			}
			if got := importCycles(scriptImports(t, files)); len(got) != test.want {
				t.Errorf("got %q, want %d cycles", got, test.want)
			}
		})
	}
}
