package folder

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"skein/cmd/cli/daemon"
)

// The names of a folder are kept with the user's configuration, so that a deploy writes nothing into a checkout. Each name is an empty
// file, so that deploys which run side by side lose none.

// Remember notes that the Compose files in dir are deployed as a stack.
func Remember(dir, stack string) error {
	notes := notesOf(dir)
	if err := os.MkdirAll(notes, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(notes, url.QueryEscape(stack)), nil, 0o600)
}

func remembered(dir string) []string {
	entries, _ := os.ReadDir(notesOf(dir)) // Most folders have none.
	var names []string
	for _, entry := range entries {
		if name, err := url.QueryUnescape(entry.Name()); err == nil {
			names = append(names, name)
		}
	}
	return names
}

func notesOf(dir string) string {
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		dir = target
	}
	return filepath.Join(daemon.ConfigDir(), "folders", fmt.Sprintf("%.16x", sha256.Sum256([]byte(dir))))
}
