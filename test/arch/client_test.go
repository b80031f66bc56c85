package arch

import (
	"slices"
	"strings"
	"testing"
)

// ofTheClient is all of ours that the command line may link, also through other packages. It runs on laptops, where there is no node:
// what needs the managers' code runs on the managers.
var ofTheClient = append([]string{
	"skein/cmd/cli/...", "skein/manager/api/...", "skein/runtime/build/client", "skein/runtime/build/dockerfile",
}, leaves...)

// beyondTheClient returns a chain of imports for each package that cmd/cli links and may not.
func beyondTheClient(pkgs []pkg) (chains []string) {
	imports := map[string][]string{}
	for _, p := range pkgs {
		imports[p.ImportPath] = p.Imports
	}
	seen := map[string]bool{}
	var follow func(chain ...string)
	follow = func(chain ...string) {
		last := chain[len(chain)-1]
		if seen[last] || !strings.HasPrefix(last, "skein/") {
			return
		}
		seen[last] = true
		if !slices.ContainsFunc(ofTheClient, func(pattern string) bool { return match(pattern, last) }) {
			chains = append(chains, strings.Join(chain, " -> "))
			return
		}
		for _, imp := range imports[last] {
			follow(append(chain, imp)...)
		}
	}
	follow("skein/cmd/cli")
	return chains
}

func TestTheClientLinksNoDaemon(t *testing.T) {
	for _, chain := range beyondTheClient(load(t)) {
		t.Errorf("%s: the command line links only wire types; put them below manager/api, or ask the managers", chain)
	}
}

func TestTheClientsRuleBites(t *testing.T) {
	got := beyondTheClient([]pkg{
		{ImportPath: "skein/cmd/cli", Imports: []string{"os", "skein/manager/api/x"}},
		{ImportPath: "skein/manager/api/x", Imports: []string{"skein/manager/store"}},
	})
	if want := []string{"skein/cmd/cli -> skein/manager/api/x -> skein/manager/store"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
