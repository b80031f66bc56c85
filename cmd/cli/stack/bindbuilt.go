// This file finds the output of a build in a writable folder. Git does not track it, so it stays behind like data, but tasks need it.

package stack

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/mount"
)

// buildFolders have to be names: nothing else tells ./dist from an ./uploads with a laptop's test photos.
var buildFolders = []string{"dist", "build"}

// buildOutput has names below a bound folder. The name of that folder itself is ".".
type buildOutput struct {
	folder string
	files  []string // some of them
}

// findBuildOutput returns the first folder that has files, of which git tracks none but placeholders. It enters only folders with
// tracked files, so the dist of a package in node_modules does not count.
func (s *Stack) findBuildOutput(source string, tracked []string) (found buildOutput) {
	hasSource := map[string]bool{} // by each folder with a tracked file: whether one is no placeholder
	for _, name := range tracked {
		for folder := name; folder != "."; {
			folder = path.Dir(folder)
			hasSource[folder] = hasSource[folder] || !isPlaceholder(name)
		}
	}

	_ = fs.WalkDir(os.DirFS(source), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return nil // What this user may not read, such as the files of a container, is not the project's.
		}
		if name != "." && s.isCovered(source, name) {
			return fs.SkipDir
		}

		if slices.Contains(buildFolders, filepath.Base(filepath.Join(source, name))) && !hasSource[name] {
			if files := s.someFilesOf(source, name); len(files) > 0 {
				found = buildOutput{folder: name, files: files}
				return fs.SkipAll
			}
		}

		if _, isTracked := hasSource[name]; !isTracked {
			return fs.SkipDir
		}
		return nil
	})
	return found
}

// isCovered reports whether each service that binds a folder mounts something else on a name in it, such as an anonymous volume.
func (s *Stack) isCovered(source, name string) bool {
	for _, use := range s.bound[source].uses {
		covers := func(m mount.Mount) bool { return path.Clean(m.Target) == path.Join(use.target, name) }
		if spec := s.Services[use.service]; spec == nil || !slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, covers) {
			return false
		}
	}
	return true
}
