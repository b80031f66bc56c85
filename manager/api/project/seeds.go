package project

import (
	"net/url"
	"path"
	"strings"
)

// A seed is a file of the project that a node copies into a writable mount before a task starts. A spec has it as a secret whose target
// is below seedRoot. A node that knows nothing of seeds mounts it there, where it hides no data.
const seedRoot = "/run/skein-seeds/"

// SeedTarget returns the target of the secret for a file that is to be copied into the mount at a folder of the container.
func SeedTarget(folder, name string) string {
	return seedRoot + url.PathEscape(path.Clean(folder)) + "/" + name
}

// ParseSeedTarget undoes SeedTarget. It reports false for the target of any other secret.
func ParseSeedTarget(target string) (folder, name string, isSeed bool) {
	rest, isBelow := strings.CutPrefix(target, seedRoot)
	escaped, name, hasName := strings.Cut(rest, "/")
	folder, err := url.PathUnescape(escaped)
	if !isBelow || !hasName || err != nil {
		return "", "", false
	}
	return folder, name, true
}
