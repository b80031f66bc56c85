package stack

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/runtime/shellquote"
)

// judgeStoredTags finds a release that the shell names in vain. If the shell won, the next deploy would return to the stored release.
func (d *Deployment) judgeStoredTags(source *Source) {
	if source.isText() { // The web UI's box takes the place of an env file.
		return
	}

	shell := types.NewMapping(source.in.Env)
	risks := map[string]project.Risk{}
	for _, use := range source.reading.uses {
		if !d.choosesImage(use) {
			continue
		}

		for _, name := range variables.NamesIn(use.Use) {
			stored, isStored := source.app.set[name]
			contradicts := isStored && shell[name] != "" && shell[name] != stored
			if _, isListed := risks[name]; isListed || !contradicts || source.isCopyOfAnyEnvFile(name, shell) {
				continue
			}

			risks[name] = project.Risk{
				Code:  project.RiskLostCredential,
				Name:  name,
				Cause: fmt.Sprintf("the shell's %s would be ignored in %s, because the cluster stores another value, which is deployed even with --allow", name, use.Key),
				Fix:   fmt.Sprintf(`To deploy the shell's value, first run "skein env unset --stack %s %s"`, shellquote.Word(d.Name), name),
			}
		}
	}

	for _, risk := range sorted(risks) {
		d.stack.addRisk(risk)
	}
}

func (d *Deployment) choosesImage(use fileUse) bool {
	shape := shapeOf(use.path)
	isOfImage := shape == "services.*.image" || d.buildsImages() && strings.HasPrefix(shape, "services.*.build.args")
	return isOfImage && d.stack.Services[use.path[1]] != nil
}

// isCopyOfAnyEnvFile also looks into .env if the deploy reads other env files, since direnv copies that file into the shell.
func (s *Source) isCopyOfAnyEnvFile(name string, shell types.Mapping) bool {
	if s.isCopyOfEnvFile(name, shell) {
		return true
	}
	return shell[name] != "" && valueInEnvFile(filepath.Join(s.dir, dotEnvName), name) == shell[name]
}

func valueInEnvFile(path, name string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}

	values := map[string]string{}
	text, _ := os.ReadFile(path)                                     // A file that cannot be read was not copied.
	_ = stackfile.ParseEnv(bytes.NewReader(text), path, values, nil) // The same holds for one that does not parse.
	return values[name]
}
