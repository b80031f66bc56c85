// This file remembers the clusters that a folder has deployed a stack to.

package folder

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"skein/cmd/cli/daemon"
)

// Each cluster is a file, so that deploys which run side by side lose none. It has the name under which the user has last reached it.

// RememberCluster notes that the Compose files in dir are deployed as a stack on a cluster. A development cluster is not noted.
func RememberCluster(dir, stack string, cluster daemon.Target) error {
	if cluster.ID == "" || cluster.IsForDevelopment {
		return nil
	}

	notes := clusterNotesOf(dir, stack)
	if err := os.MkdirAll(notes, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(notes, noteName(cluster)), []byte(cluster.Name), 0o600)
}

// OtherClusters returns the names of the clusters that some folders have deployed a stack to. It returns none if cluster is among them.
func OtherClusters(dirs []string, stack string, cluster daemon.Target) (names []string) {
	for _, dir := range dirs {
		notes := clusterNotesOf(dir, stack)
		entries, _ := os.ReadDir(notes) // A folder that has never deployed the stack has none.
		for _, entry := range entries {
			if entry.Name() == noteName(cluster) {
				return nil
			}
			if name, err := os.ReadFile(filepath.Join(notes, entry.Name())); err == nil {
				names = append(names, string(name))
			}
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// clusterNotesOf lies beside the folder's names, since a client of 0.16.0 takes each entry among those for a stack.
func clusterNotesOf(dir, stack string) string {
	return filepath.Join(notesOf(dir)+".clusters", url.QueryEscape(stack))
}

func noteName(cluster daemon.Target) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(cluster.ID)))
}
