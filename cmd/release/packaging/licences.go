package packaging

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

// gatherLicences returns our licence and those of all code in the binary for Linux. Code without one is an error.
func gatherLicences(arch string) ([]byte, error) {
	ofGo, err := goLicence()
	if err != nil {
		return nil, err
	}
	packages, err := Run(targetEnv("linux", arch), "go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}", "./cmd/skein")
	if err != nil {
		return nil, err
	}
	files := map[string]string{"Go": ofGo}
	if HasUILibraries() {
		files["Libraries of the web UI"] = libraryLicences
	}
	for line := range strings.SplitSeq(packages, "\n") {
		module, dirs, _ := strings.Cut(line, "\t")
		root, dir, _ := strings.Cut(dirs, "\t")
		found, err := licencesOf(root, dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", module, err)
		}
		for _, file := range found {
			files[module+filepath.ToSlash(strings.TrimPrefix(file, root))] = file
		}
	}
	all, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	for _, title := range slices.Sorted(maps.Keys(files)) {
		text, err := os.ReadFile(files[title])
		if err != nil {
			return nil, err
		}
		all = fmt.Appendf(all, "\n======== %s\n\n%s", title, text)
	}
	return all, nil
}

// goLicence returns a file with the licence of the standard library.
func goLicence() (string, error) {
	dir, err := Run(nil, "go", "env", "GOROOT")
	if err != nil {
		return "", err
	}
	if _, missing := os.Stat(filepath.Join(dir, "LICENSE")); missing != nil {
		// Debian and Homebrew move that file out of GOROOT. The Go project's modules have the same text.
		dir, err = Run(nil, "go", "list", "-m", "-f", "{{.Dir}}", "golang.org/x/sys")
	}
	return filepath.Join(dir, "LICENSE"), err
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
