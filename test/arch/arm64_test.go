package arch

import (
	"bytes"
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

type importer struct {
	known   map[string]*types.Package
	renamed map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if to, vendored := i.renamed[path]; vendored {
		path = to
	}
	return i.known[path], nil
}

// TestArm64 checks the types of the whole program for linux/arm64, from source. To compile its libraries would take CI five minutes.
func TestArm64(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "skein/cmd/skein")
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	files, known := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		if err := packages.Decode(&p); err != nil {
			t.Fatal(err)
		}
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			parsed = append(parsed, f)
		}
		if p.ImportPath == "unsafe" {
			continue
		}
		conf := types.Config{Importer: importer{known, p.ImportMap}, Sizes: types.SizesFor("gc", "arm64"), IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "skein/")}
		if known[p.ImportPath], err = conf.Check(p.ImportPath, files, parsed, nil); err != nil {
			t.Fatal(err)
		}
	}
	if known["skein/cmd/daemon"] == nil {
		t.Error("the daemon was not checked")
	}
}
