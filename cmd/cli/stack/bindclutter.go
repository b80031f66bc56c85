package stack

import (
	"path"
	"slices"

	"skein/manager/api/project"
)

// What git and the Finder of macOS leave in a project's folders.
const (
	gitEntry    = ".git"
	finderEntry = ".DS_Store"
)

// skipFunc reports whether a file or folder is left out of an upload. It takes the name below the bound folder, with slashes.
type skipFunc func(name string) bool

func skipNothing(string) bool { return false }

func isClutter(name string) bool {
	return path.Base(name) == gitEntry || path.Base(name) == finderEntry
}

// skipClutter leaves out .git and .DS_Store, except for those that the deployed services have: to take them away would restart the tasks.
func (s *Stack) skipClutter(source string) skipFunc {
	uploaded := s.deployedFiles(source)
	return func(name string) bool {
		return isClutter(name) && !slices.ContainsFunc(uploaded, func(file string) bool { return project.Within(file, name) })
	}
}
