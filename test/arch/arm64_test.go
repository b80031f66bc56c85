package arch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

type importer func(path string) *types.Package

func (f importer) Import(path string) (*types.Package, error) { return f(path), nil }

// TestTypesOnArm64 finds code that compiles on amd64 only, such as a system call that arm64 lacks. Compiling all libraries for that takes
// minutes; of them it reads the declarations.
func TestTypesOnArm64(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: reads all libraries")
	}
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "skein/cmd/...")
	list.Env = append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	set, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); { // each package follows its imports
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if checked[p.ImportPath] != nil {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		conf := types.Config{
			Importer: importer(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
			Sizes:    types.SizesFor("gc", "arm64"), IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "skein/"),
		}
		if checked[p.ImportPath], err = conf.Check(p.ImportPath, set, files, nil); err != nil {
			t.Fatal(err)
		}
	}
}
