package stack

import (
	"cmp"
	"path/filepath"

	"github.com/compose-spec/compose-go/v2/loader"

	"skein/manager/api/variables"
)

// projectName is what all stacks of these files have in common. So it ignores variables, which tell staging from production.
// The name of the folder differs between checkouts, so a stack keeps the first one.
func (s *Source) projectName() string {
	written, _ := variables.Render(s.nameInFiles(), nil) // A name that requires a variable counts as none.

	return cmp.Or(
		loader.NormalizeProjectName(written),
		s.app.deployedFrom.Inputs.Project,
		loader.NormalizeProjectName(filepath.Base(s.dir)),
	)
}
