// Package arch enforces the import rules of the architecture: what may know what. Each rule carries its reason.
package arch

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

type pkg struct {
	ImportPath  string
	Dir         string
	Imports     []string
	TestImports []string
	Standard    bool
}

type rule struct {
	pkg    string   // "a" or "a/..."
	except []string // packages the rule does not bind
	deny   []string // "a", "a/...", or "ours" for the whole module
	allow  []string // exceptions from deny
	why    string
}

// leaves import nothing of ours and decide nothing: every part but the scheduler may use them.
var leaves = []string{
	"skein/runtime/aligned", "skein/runtime/atomicfile", "skein/runtime/backoff", "skein/runtime/errkind", "skein/runtime/immutable", "skein/runtime/reason",
	"skein/runtime/cloudmetadata", "skein/runtime/textfile", "skein/runtime/retryafter", "skein/runtime/instant",
	"skein/runtime/diskfault", "skein/runtime/shellquote", "skein/runtime/packed",
}

const deploys = "skein/manager/feature/deploy"

var rules = []rule{
	{pkg: "scheduler/...", deny: []string{"ours", "os", "net", "net/...", "io/ioutil"}, allow: []string{"skein/scheduler/...", "net/netip"},
		why: "a pure library: fuzzed, benchmarked and read alone"},
	{pkg: "runtime/...", deny: []string{"ours"}, allow: []string{"skein/runtime/..."}, why: "one node's containers, no cluster words"},
	{pkg: "runtime/cloudmetadata", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/immutable", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/instant", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/retryafter", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/textfile", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/aligned", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/atomicfile", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/backoff", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/diskfault", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/errkind", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/packed", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/shellquote", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "runtime/reason/...", deny: []string{"ours"}, why: "every part may import it"},
	{pkg: "overlay/...", deny: []string{"ours"}, allow: []string{"skein/overlay/..."}, why: "one node's networks, no orchestration"},
	{pkg: "manager/...", deny: []string{"skein/agent/...", "skein/runtime/...", "skein/overlay/...", "skein/cmd/..."}, why: "decides; never touches a kernel"},
	{pkg: "manager/api", deny: []string{"ours"}, why: "what both sides say to each other depends on neither"},
	{pkg: "manager/store", deny: []string{"ours"}, allow: []string{"skein/manager/api", "skein/manager/api/snapshot", "skein/manager/store/allocator", "skein/manager/store/tasktable"}, why: "state has no opinion"},
	{pkg: "manager/store/tasktable", deny: []string{"ours"}, allow: []string{"skein/manager/api", "skein/manager/store/allocator"}, why: "a data structure: the rules are the store's"},
	{pkg: "...", except: []string{"manager/store"}, deny: []string{"skein/manager/store/tasktable"}, why: "tasks are read and changed through the store, which locks and logs"},
	{pkg: "...", except: []string{"manager", "manager/feature/...", "test/..."}, deny: []string{"skein/manager/feature/..."},
		allow: []string{"skein/manager/feature"}, why: "features stand on the core; what the core reads of them lies beside the store"},
	{pkg: "manager/feature/deploy/ledger", deny: []string{deploys + "/..."}, why: "what is stored knows nothing of how it comes about"},
	{pkg: "manager/feature/deploy/review", deny: []string{deploys, deploys + "/plan", deploys + "/drive", "skein/manager/control"},
		why: "it judges a finished plan, and writes nothing"},
	{pkg: "manager/feature/deploy/drive", deny: []string{deploys + "/..."}, allow: []string{deploys + "/ledger"},
		why: "a new leader has only what is stored to go on with"},
	{pkg: "manager/feature/deploy/plan", deny: []string{deploys, deploys + "/drive"}, why: "a plan ends where the deploy begins"},
	{pkg: "agent/...", deny: []string{"skein/manager/..."}, allow: []string{"skein/manager/api/..."}, why: "agents and managers meet only through the API"},
	{pkg: "agent/...", except: []string{"agent/engine/...", "agent/images"}, deny: []string{"skein/runtime/...", "skein/overlay/..."},
		why: "the container engine and the images of the node compose them; the rest can be simulated"},
	{pkg: "agent/engine/...", deny: []string{"skein/agent/engine"}, why: "the engine composes its parts"},
	{pkg: "agent/...", deny: []string{"skein/cmd/...", "skein/scheduler/..."}, why: "a node carries out; it is composed above and decides nothing"},
	{pkg: "cmd/daemon/member", deny: []string{"skein/agent/engine/...", "skein/agent/images", "skein/overlay/...", "skein/runtime/..."},
		why: "it is given what it needs of the machine, so that it is tested without root"},
	{pkg: "...", except: []string{"test/..."}, deny: []string{"skein/test/..."}, why: "tests know the product, never the reverse"},
	{pkg: "...", except: []string{"cmd/cli/...", "test/..."}, deny: []string{"github.com/docker/cli/..."}, why: "the command line's packages cost start-up time and memory: only the CLI pays"},
	{pkg: "...", except: []string{"runtime/build/...", "runtime/image/commit", "test/..."}, deny: []string{"github.com/moby/buildkit/..."}, why: "it breaks its Go API with every release: one package keeps up"},
	{pkg: "...", deny: []string{"github.com/vishvananda/netlink"}, why: "its lists fail when a device comes or goes meanwhile; overlay/link reads them anew"},
	{pkg: "...", deny: []string{"github.com/docker/docker/...", "github.com/moby/moby/v2/...", "github.com/moby/swarmkit/..."}, why: "their engines are not our foundation"},
}

// listPackages takes seconds, and most tests here need it.
var listPackages = sync.OnceValues(func() ([]byte, error) {
	// A folder, not "skein/...": for a pattern of import paths, Go would ask the network about every module of the build list.
	list := exec.Command("go", "list", "-e", "-json=ImportPath,Dir,Imports,TestImports,Standard", "./...")
	list.Dir = "../.."
	return list.Output()
})

func load(t *testing.T) []pkg {
	t.Helper()
	out, err := listPackages()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var pkgs []pkg
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p pkg
		if err := dec.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
	if len(pkgs) < 10 {
		t.Fatalf("go list found only %d packages", len(pkgs))
	}
	return pkgs
}

// match reports whether path is pattern, or below it when the pattern ends in "/...".
func match(pattern, path string) bool {
	if pattern == "..." {
		return true
	}
	if base, ok := strings.CutSuffix(pattern, "/..."); ok {
		return path == base || strings.HasPrefix(path, base+"/")
	}
	return pattern == path
}

func (r rule) denies(imp string) bool {
	if slices.Contains(leaves, imp) && r.pkg != "scheduler/..." {
		return false
	}
	if slices.ContainsFunc(r.allow, func(p string) bool { return match(p, imp) }) {
		return false
	}
	return slices.ContainsFunc(r.deny, func(p string) bool {
		if p == "ours" {
			return strings.HasPrefix(imp, "skein/")
		}
		return match(p, imp)
	})
}

// violations is pure, so that the rules themselves can be tested.
func violations(pkgs []pkg) []string {
	var out []string
	for _, p := range pkgs {
		rel := strings.TrimPrefix(p.ImportPath, "skein/")
		for _, r := range rules {
			if !match(r.pkg, rel) || slices.ContainsFunc(r.except, func(e string) bool { return match(e, rel) }) {
				continue
			}
			for _, imp := range p.Imports {
				if r.denies(imp) {
					out = append(out, fmt.Sprintf("%s imports %s: %s", rel, imp, r.why))
				}
			}
		}
	}
	return out
}

func TestImports(t *testing.T) {
	for _, v := range violations(load(t)) {
		t.Error(v)
	}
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

func TestOneFileComposesFeatures(t *testing.T) {
	files, err := filepath.Glob("../../manager/*.go")
	if err != nil {
		t.Fatal(err)
	}
	var composers []string
	for _, f := range files {
		source, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(f, "_test.go") && strings.Contains(string(source), `"skein/manager/feature/`) {
			composers = append(composers, filepath.Base(f))
		}
	}
	if !slices.Equal(composers, []string{"features.go"}) {
		t.Errorf("in package manager, %v import features: only features.go may", composers)
	}
}

func TestRulesBite(t *testing.T) {
	for _, c := range []struct{ pkg, imp string }{
		{"scheduler", "os"}, {"scheduler", "skein/runtime/atomicfile"}, {"runtime/atomicfile", "skein/runtime"},
		{"scheduler", "skein/manager/api"}, {"runtime/cgroup", "skein/overlay"}, {"overlay/dns", "skein/runtime"},
		{"manager/control", "skein/agent"}, {"agent", "skein/manager/store"}, {"agent/task", "skein/runtime"}, {"cmd/daemon", "skein/test/lib/lab"},
		{"agent/engine", "github.com/docker/cli/cli/command"}, {"manager/orchestrator", "skein/manager/feature/canary"},
	} {
		if len(violations([]pkg{{ImportPath: "skein/" + c.pkg, Imports: []string{c.imp}}})) == 0 {
			t.Errorf("%s may import %s, but must not", c.pkg, c.imp)
		}
	}
	if v := violations([]pkg{{ImportPath: "skein/agent/engine", Imports: []string{"skein/runtime", "skein/overlay", "skein/manager/api"}}}); len(v) != 0 {
		t.Errorf("the composer is bound: %v", v)
	}
}

func TestNames(t *testing.T) {
	for _, p := range load(t) {
		switch base := filepath.Base(p.ImportPath); base {
		case "util", "utils", "common", "helper", "helpers", "types", "misc", "base", "shared":
			t.Errorf("%s: a package is named after what it does, not %q", p.ImportPath, base)
		}
	}
}

func TestTopLevel(t *testing.T) {
	allowed := map[string]bool{"manager": true, "agent": true, "scheduler": true, "runtime": true, "overlay": true, "cmd": true, "test": true}
	for _, p := range load(t) {
		top, _, _ := strings.Cut(strings.TrimPrefix(p.ImportPath, "skein/"), "/")
		if !allowed[top] {
			t.Errorf("%s is outside the fixed top-level layout", p.ImportPath)
		}
	}
}
