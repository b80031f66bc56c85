// This file finds the read-only binds that would be uploaded without the files of a submodule.

package stack

import (
	"context"
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

// findEmptySubmodules leaves the folders that tasks write to to addSeeds.
func (s *Stack) findEmptySubmodules(ctx context.Context, binds []project.Bind) {
	for _, b := range binds {
		bound := s.bound[b.Source]

		// A bind of the submodule itself has no files at all.
		isOnlyRead := b.Relative && len(bound.writable) == 0 && s.writerOf(b.Source) == ""
		if b.HasFiles() || isOnlyRead && b.Outcome() != project.BindLeftToNode {
			bound.emptySubmodules = s.git.emptySubmodules(ctx, b.Source)
		}
	}
}

// judgeEmptySubmodules needs the layers of packed paths. A bind that is deployed without a submodule's files loses nothing.
func (s *Stack) judgeEmptySubmodules() {
	for source, bound := range sorted(s.bound) {
		isNew := !s.hasUploadedFolder(source) && len(s.deployedMounts(source)) == 0

		for _, submodule := range bound.emptySubmodules {
			if !isNew && !s.hasFilesOf(source, submodule) && !s.replacesPackedPath(source) {
				continue
			}

			inProject := s.projectPath(source)
			s.localRisks = append(s.localRisks, project.Risk{
				Code:  project.RiskMissingFiles,
				Name:  inProject,
				Cause: fmt.Sprintf("tasks would get %s without the files of the submodule %s, which is not checked out", inProject, submodule),
				Fix:   `Run "git submodule update --init --recursive"`,
			})
		}
	}
}

// hasFilesOf reports whether deployed services have files of a submodule below a bound folder, as secrets or as seeds.
func (s *Stack) hasFilesOf(source, submodule string) bool {
	name, isBelow := pathWithin(withoutLinks(source), submodule)
	if !isBelow {
		return false
	}
	return slices.ContainsFunc(s.deployedFiles(source), func(file string) bool { return project.Within(file, name) })
}

// replacesPackedPath reports whether a bind is deployed as an image, and would change. No spec says which files that image has.
func (s *Stack) replacesPackedPath(source string) bool {
	var image string
	for _, p := range s.packed {
		if p.inProject == s.projectPath(source) {
			image = packed.ImageOf(s.Name, p.layer).Name()
		}
	}

	return slices.ContainsFunc(s.deployedImages(source), func(deployed string) bool { return deployed != image })
}
