// This file keeps the folder of a live database out of the builds. On a server, "COPY . ." would put it into the image.

package stack

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// findDatabaseFolders returns, by folder of this machine, the service that has it as its data directory. It must come before a preview
// replaces its binds.
func (s *Stack) findDatabaseFolders() map[string]string {
	folders := map[string]string{}
	for key, spec := range sorted(s.Services) {
		server, isServer := volume.ServerOf(spec.TaskTemplate.ContainerSpec, volume.Program{})
		if !isServer || server.Storage.Kind != volume.StorageHostPath {
			continue
		}

		for source := range s.bound {
			if nodePath(source) == server.Storage.Path {
				folders[filepath.Join(source, strings.TrimPrefix(server.Directory, server.Storage.Path))] = key
			}
		}
	}
	return folders
}

// leaveOutDatabases decides for each build, and names a folder that .dockerignore would have let through.
func (d *Deployment) leaveOutDatabases(ctx context.Context, builds []build, notices io.Writer) {
	s := d.stack
	for folder, service := range sorted(s.databaseFolders) {
		if !hasDatabaseFiles(folder) {
			continue
		}

		isLeftOut := false
		for i, b := range builds {
			if b.withDockerfile().SendsUnasked(folder) && !s.tracksFilesIn(ctx, folder) {
				builds[i].leftOut = append(b.leftOut, folder)
				isLeftOut = true
			}
		}

		text := fmt.Sprintf("note: builds leave out %s, which is the data directory of %s", s.projectPath(folder), service)
		if isLeftOut && d.shows(text) {
			fmt.Fprintln(notices, printable.Line(text))
		}
	}
}

// hasDatabaseFiles counts a folder that cannot be read: a database makes its directory private.
func hasDatabaseFiles(folder string) bool {
	entries, err := os.ReadDir(folder)
	isData := func(entry os.DirEntry) bool { return !isPlaceholder(entry.Name()) && !isClutter(entry.Name()) }
	return os.IsPermission(err) || slices.ContainsFunc(entries, isData)
}

// tracksFilesIn finds a folder such as ./data, which Redis shares with files that the image needs.
func (s *Stack) tracksFilesIn(ctx context.Context, folder string) bool {
	tracked, _ := s.git.trackedBelow(ctx, folder) // Without an answer it is left out: a build that needs it fails aloud.
	return slices.ContainsFunc(tracked, func(name string) bool { return !isPlaceholder(name) })
}

// skipsDir is the build's Options.SkipDir.
func (b build) skipsDir(path string) bool {
	return isSpareFolder(filepath.Base(path)) || slices.Contains(b.leftOut, path)
}
