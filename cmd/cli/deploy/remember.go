package deploy

import (
	"fmt"
	"os"
	"path/filepath"

	"skein/cmd/cli/folder"
	"skein/cmd/cli/stack"
)

// rememberName notes the name that the files are deployed under, for later commands in their folder that name no app.
func (r *run) rememberName(source *stack.Source, name string) {
	dirs := []string{source.Dir()}
	// "skein deploy -f deploy/staging.yaml" is also a deploy of the project that has this file.
	if around, err := stack.Find(stack.Input{Env: os.Environ()}); err == nil {
		if path, err := filepath.Rel(around.Dir(), source.Dir()); err == nil && filepath.IsLocal(path) {
			dirs = append(dirs, around.Dir())
		}
	}
	for _, dir := range dirs {
		if err := folder.Remember(dir, name); err != nil {
			r.warn([]string{fmt.Sprintf("warning: commands in this folder will not know that it is deployed as %s, so name the app in them: %v", name, err)})
			return
		}
	}
}
