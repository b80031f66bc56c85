package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var licenceName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|notice|patents)`)

// writeLicences gathers our licence and those of all code in the binary for a target. Code without one is an error.
func (r *release) writeLicences(target []string) error {
	goroot, err := command(nil, "go", "env", "GOROOT")
	if err != nil {
		return err
	}
	packages, err := command(target, "go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}", "./cmd/skein")
	if err != nil {
		return err
	}
	files := map[string]string{"Go": filepath.Join(goroot, "LICENSE"), "Libraries of the web page": "cmd/cli/ui/static/lib/LICENSES.txt"}
	for line := range strings.SplitSeq(packages, "\n") {
		module, dirs, _ := strings.Cut(line, "\t")
		root, dir, _ := strings.Cut(dirs, "\t")
		found, err := licencesOf(root, dir)
		if err != nil {
			return fmt.Errorf("%s: %w", module, err)
		}
		for _, file := range found {
			files[module+strings.TrimPrefix(file, root)] = file
		}
	}
	all, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	for _, title := range slices.Sorted(maps.Keys(files)) {
		text, err := os.ReadFile(files[title])
		if err != nil {
			return err
		}
		all = fmt.Appendf(all, "\n======== %s\n\n%s", title, text)
	}
	return writeFile(filepath.Join(r.tree, "share/doc/skein/copyright"), all)
}

// licencesOf looks from a package's directory up to its module's root: code that a module took from others has its licence beside it.
func licencesOf(root, dir string) (found []string, _ error) {
	for ; len(dir) >= len(root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && licenceName.MatchString(e.Name()) && filepath.Ext(e.Name()) != ".go" {
				found = append(found, filepath.Join(dir, e.Name()))
			}
		}
	}
	if found == nil {
		return nil, fmt.Errorf("no licence in %s: it cannot be shipped", root)
	}
	return found, nil
}
