package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var buildsPutService = regexp.MustCompile(`Change_PutService\s*\{|new\((\w+\.)?Change_PutService\)`)

// Package revise decides what a service keeps. A write that passes it by would lose backups, passwords or variables.
func TestOnlyReviseWritesServices(t *testing.T) {
	var writers []string
	for _, p := range load(t) {
		if strings.HasPrefix(p.ImportPath, "skein/test/") {
			continue
		}
		files, err := filepath.Glob(filepath.Join(p.Dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") && buildsPutService.Match(source) {
				writers = append(writers, p.ImportPath)
			}
		}
	}
	slices.Sort(writers)
	if want := []string{"skein/manager/revise", "skein/manager/store"}; !slices.Equal(writers, want) {
		t.Errorf("%v build the write of a service, want only %v: use revise.Revised.Put", writers, want)
	}
}
