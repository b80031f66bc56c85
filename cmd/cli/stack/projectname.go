package stack

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/loader"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// projectName is what all stacks of these files have in common. So it ignores variables, which tell staging from production.
// The name of the folder differs between checkouts, so a stack keeps the first one.
func (s *Source) projectName() string {
	return cmp.Or(
		s.writtenProject(),
		s.app.deployedFrom.Inputs.Project,
		loader.NormalizeProjectName(filepath.Base(s.dir)),
	)
}

// writtenProject returns the project that the files name, or "".
func (s *Source) writtenProject() string {
	written, _ := variables.Render(s.nameInFiles(), nil) // A name that requires a variable counts as none.
	return loader.NormalizeProjectName(written)
}

// otherProjectRisks finds a deploy from the folder of another app. Adding or dropping an override file that has a name is not one.
func (s *Source) otherProjectRisks(stack string) []project.Risk {
	deployed := s.app.deployedFrom
	areFilesGone := deployed.Outdated || s.app.Purged
	if s.isText() || areFilesGone {
		return nil
	}

	var deployedFiles []stackfile.File
	for _, file := range deployed.Files {
		deployedFiles = append(deployedFiles, stackfile.File{Name: file.Name, Text: []byte(file.Text)})
	}
	before := writtenProjects(deployedFiles)
	after := writtenProjects(s.files)

	haveOneInCommon := slices.ContainsFunc(after, func(name string) bool { return slices.Contains(before, name) })
	if len(before) == 0 || len(after) == 0 || haveOneInCommon {
		return nil
	}
	return []project.Risk{{
		Code:  project.RiskOtherProject,
		Name:  stack,
		Cause: fmt.Sprintf("stack %s is of the Compose project %q, and would be replaced by the project %q", stack, before[len(before)-1], after[len(after)-1]),
		Fix:   "Check the folder and the name of the stack",
	}}
}

// writtenProjects returns the project of each file that names one.
func writtenProjects(files []stackfile.File) (names []string) {
	for _, file := range files {
		alone := Source{files: []stackfile.File{file}}
		if name := alone.writtenProject(); name != "" {
			names = append(names, name)
		}
	}
	return names
}
