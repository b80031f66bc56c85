package diagnose

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
)

// "doctor --filter check=NAME" refuses a name that is not listed.
func TestEveryCheckIsListed(t *testing.T) {
	naming := regexp.MustCompile(`(?:\b(?:problem|advice|add|outOfMemory)\(|\bconst check[\w, ]* = |\bflag, [\w, ]* :?= )"([^"]+)"`)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	used := slices.Concat(slices.Collect(maps.Values(checksOf))...)
	used = append(used, checkup.NoDaemon(os.ErrNotExist).Check, checkup.RefusedToken(os.ErrPermission).Check)
	for _, file := range where(files, func(name string) bool { return !strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range naming.FindAllSubmatch(source, -1) {
			used = append(used, string(match[1]))
		}
	}

	for _, check := range used {
		if !slices.Contains(checkup.Checks, check) && !slices.Contains(health.Codes(), health.Code(check)) {
			t.Errorf("add %q to checkup.Checks", check)
		}
	}
	for _, check := range checkup.Checks {
		if !slices.Contains(used, check) {
			t.Errorf("no finding has the check %q: remove it from checkup.Checks", check)
		}
	}
}
