package seeds

import (
	"os"
	"path/filepath"
)

// Conflict describes what a folder has in the place of a file of the project.
type Conflict struct {
	Name       string
	Digest     string // empty if it is being written, or is no plain file
	InCheckout bool
}

// Conflicts describes the files that Sync has withheld. It leaves out those that have the project's content all the same.
func Conflicts(path string, files map[string]File, withheld []string) (conflicts []Conflict, _ error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	dir, err := openFolder(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	for _, name := range withheld {
		sum, beingWritten := dir.inspect(name)
		if sum == digest(files[name].Content) || !filepath.IsLocal(name) {
			continue
		}
		if beingWritten {
			sum = ""
		}
		conflicts = append(conflicts, Conflict{Name: name, Digest: sum, InCheckout: InCheckout(filepath.Join(path, name))})
	}
	return conflicts, nil
}

// InCheckout reports whether a folder above a path has .git, which in a worktree or a submodule is a file.
func InCheckout(path string) bool {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if _, err := os.Lstat(filepath.Join(path, ".git")); err == nil {
			return true
		}
	}
	return false
}
