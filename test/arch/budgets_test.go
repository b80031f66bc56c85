package arch

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Budgets of production code. They are smoke alarms: what grows past them may have more than one duty.
// Lines have no budget, because it would count comments and reward dense code.
const (
	maxMethods = 60
	maxFolders = 15
)

// Exceptions, with their size. Rather take one, with its reason, than cut a duty in two.
var (
	methodExceptions = map[string]int{
		"agent/api/access.request":                87,  // one for each kind of right
		"agent/engine.Engine":                     67,  // the life of containers, whose steps share their locks
		"manager.Manager":                         67,  // it puts the control plane together
		"agent/api/dockerapi.handlers":            117, // one for each route of Docker's API
		"manager/store/allocator.State":           72,  // one table, changed by one entry of the log at a time
		"manager/control.Server":                  64,  // one for each call of the service
		"manager/dispatcher.Dispatcher":           97,  // sessions, leases and endpoint tables change together, in one round
		"manager/feature/deploy.planner":          85,  // one for each part of a plan, over one copy of the cluster
		"manager/orchestrator.pass":               150, // one pass over a service: short steps that share what they found
		"manager/store.state":                     102, // one for each kind of entry
		"manager/volumes.Catalog":                 105, // one view with its changes: each rule reads what the ones before it have changed
		"manager/consensus.Node":                  61,  // one member of the Raft group: its log, its role and its peers
		"manager/feature/data/standbys.volumeSet": 65,  // the rules of standby copies, over one view
		"overlay.Driver":                          70,  // the one door to a node's networks: most only take its lock and call a part
		"runtime/image.store":                     78,  // the steps of pull, unpack and removal share the leases of one database
		"runtime/supervisor.container":            67,  // one process from creation to removal, under one lock
	}
	folderExceptions = map[string]int{
		"agent/engine":    32, // Docker's engine has that many parts, and none imports the engine
		"cmd/cli":         16, // one for each group of verbs
		"manager/api":     42, // the wire types of each feature, which the client links one by one
		"manager/feature": 18, // one for each feature
		"runtime":         22, // eight are leaves for all parts, since the top level is fixed
	}
)

func TestBudgets(t *testing.T) {
	methods, folders := map[string]int{}, map[string]int{}
	counted := map[string]bool{}
	for _, p := range load(t) {
		name := strings.TrimPrefix(p.ImportPath, "skein/")
		if strings.HasPrefix(name, "test/") {
			continue
		}
		for dir := name; path.Dir(dir) != "." && !counted[dir]; dir = path.Dir(dir) {
			counted[dir] = true
			folders[path.Dir(dir)]++
		}
		if err := countMethods(name, p.Dir, methods); err != nil {
			t.Fatal(err)
		}
	}
	for _, why := range slices.Concat(
		over("methods", methods, maxMethods, methodExceptions),
		over("folders", folders, maxFolders, folderExceptions),
	) {
		t.Error(why)
	}
}

// countMethods counts the methods of each type of a package, without tests and generated code.
func countMethods(name, dir string, methods map[string]int) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return err
	}
	for _, f := range files {
		if strings.HasSuffix(f, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), f, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if ast.IsGenerated(file) {
			continue
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && owner(f) != "" {
				methods[name+"."+owner(f)]++
			}
		}
	}
	return nil
}

// owner is the type of its own package that a function belongs to: its receiver, else its first parameter after a context.
func owner(f *ast.FuncDecl) string {
	for _, field := range cmp.Or(f.Recv, f.Type.Params).List {
		if types.ExprString(field.Type) == "context.Context" {
			continue
		}
		if name := receiver(field.Type); types.Universe.Lookup(name) == nil {
			return name
		}
		break
	}
	return ""
}

func receiver(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return receiver(e.X)
	case *ast.IndexExpr:
		return receiver(e.X)
	case *ast.IndexListExpr:
		return receiver(e.X)
	case *ast.Ident:
		return e.Name
	}
	return ""
}

// over lists what is larger than its budget or exception allows, and exceptions that are more than a tenth too large.
func over(unit string, sizes map[string]int, most int, exceptions map[string]int) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		size, allowed := sizes[name], max(most, exceptions[name])
		switch {
		case size > allowed:
			out = append(out, fmt.Sprintf("%s has %d %s, %d are allowed: move a duty of it elsewhere, or add an exception with its reason", name, size, unit, allowed))
		case size > most && size < allowed*9/10:
			out = append(out, fmt.Sprintf("%s has %d %s, its exception says %d: lower it", name, size, unit, allowed))
		}
	}
	for name := range exceptions {
		if sizes[name] <= most {
			out = append(out, fmt.Sprintf("%s needs no exception for its %s any more: remove it", name, unit))
		}
	}
	return out
}

// TestDoubles keeps test doubles, whose packages end in "test", out of the product.
func TestDoubles(t *testing.T) {
	for _, p := range load(t) {
		for _, imp := range p.Imports {
			if strings.HasPrefix(imp, "skein/") && strings.HasSuffix(imp, "test") && !strings.HasPrefix(p.ImportPath, "skein/test/") && !strings.HasSuffix(p.ImportPath, "test") {
				t.Errorf("%s imports the test double %s", p.ImportPath, imp)
			}
		}
	}
}

func TestOver(t *testing.T) {
	got := over("methods", map[string]int{"fits": 10, "large": 11, "known": 20, "grown": 21, "shrunk": 17, "small": 10}, 10,
		map[string]int{"known": 20, "grown": 20, "shrunk": 20, "small": 20})
	want := []string{"grown has 21", "large has 11", "shrunk has 17", "small needs no"}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", got, want)
	}
}
