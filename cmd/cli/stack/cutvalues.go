// This file refuses a deploy that would send a value of an env file without the part after its $.

package stack

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// cutValue is a variable, or a key of a service's env_file, whose value is cut.
type cutValue struct {
	stackfile.Cut
	service     string // "" for a variable
	name, value string
}

// cutFix also serves those whose database was created with the cut password, which the whole one would lock out.
const cutFix = "Put the value in single quotes, or write ${NAME} for a variable. If a database already has the cut password, write only that"

func (s *Source) describeCut(cut stackfile.Cut) string {
	file := cut.File
	if inProject, err := filepath.Rel(s.dir, file); err == nil && filepath.IsLocal(inProject) {
		file = filepath.ToSlash(inProject)
	}
	return fmt.Sprintf("%s: the value of %s is cut at a $, because no variable has the name that follows it", file, cut.Key)
}

// readEnvFiles does the work of Project.WithServicesEnvironmentResolved, which cannot say what it has cut. Nor can the files be checked
// beforehand, since a pipe can be read only once.
func (s *Source) readEnvFiles(p *types.Project) error {
	s.reading.cutKeys = nil
	ofProject := s.cutsIn(p.Environment)

	for key, service := range sorted(p.Services) {
		declared := service.Environment.Resolve(p.Environment.Resolve)
		lookup := func(name string) (string, bool) {
			if value, found := p.Environment[name]; found {
				return value, true
			}
			return orZero(declared[name]), declared[name] != nil
		}

		values, cuts := declared.ToMapping(), stackfile.Cuts{}
		for _, f := range service.EnvFiles {
			if err := readEnvFile(f, values, lookup, cuts, ofProject); err != nil {
				return err
			}
		}
		for name, cut := range sorted(cuts) {
			if _, isDeclared := declared[name]; !isDeclared {
				s.reading.cutKeys = append(s.reading.cutKeys, cutValue{Cut: cut, service: key, name: name, value: values[name]})
			}
		}

		service.Environment = values.ToMappingWithEquals().OverrideBy(declared)
		service.EnvFiles = nil
		p.Services[key] = service
	}
	return nil
}

func readEnvFile(f types.EnvFile, values map[string]string, lookup func(string) (string, bool), cuts, ofLookup stackfile.Cuts) error {
	file, err := os.Open(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !bool(f.Required):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("env file %s not found: %w", f.Path, err)
	case err != nil:
		return err
	}
	defer file.Close()

	if f.Format == anyEncoding {
		return cuts.Parse(file, f.Path, values, lookup, ofLookup)
	}

	raw := map[string]string{}
	err = dotenv.ParseWithFormat(file, f.Path, raw, lookup, f.Format)
	for name, value := range raw {
		values[name] = value
		delete(cuts, name)
	}
	return err
}

// cutsIn returns the cuts of the project's env files, less those that the shell or a stored variable overrides in env.
func (s *Source) cutsIn(env types.Mapping) stackfile.Cuts {
	cuts := maps.Clone(s.cuts)
	maps.DeleteFunc(cuts, func(name string, _ stackfile.Cut) bool {
		_, isSet := s.app.set[name]
		return isSet || env[name] != s.vars[name]
	})
	return cuts
}

// cutVariables returns the cut values that the Compose files can refer to. dotEnv is as for folderEnvironment.
func (s *Source) cutVariables(dotEnv bool) (found []cutValue) {
	env, err := s.environment(dotEnv)
	if err != nil || s.isText() {
		return nil // The reader has reported the error.
	}

	ofProject := s.cutsIn(env)
	for name, cut := range sorted(ofProject) {
		if value, isRead := env[name]; isRead {
			found = append(found, cutValue{Cut: cut, name: name, value: value})
		}
	}

	for _, f := range s.located {
		for _, path := range f.EnvFilesOfIncludes() {
			if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
				continue // The loader has emptied a pipe.
			}

			values, cuts := map[string]string{}, stackfile.Cuts{}
			_ = readEnvFile(types.EnvFile{Path: path, Format: anyEncoding}, values, env.Resolve, cuts, ofProject) // So has the loader.
			for name, cut := range sorted(cuts) {
				if _, isOverridden := env[name]; !isOverridden {
					found = append(found, cutValue{Cut: cut, name: name, value: values[name]})
				}
			}
		}
	}
	return found
}

// judgeCutValues objects to each cut value that the stack would newly get. One that is deployed stays: it is the database's real password.
func (s *Source) judgeCutValues(ctx context.Context, stack *Stack, dotEnv bool) {
	cuts, uses := s.cutVariables(dotEnv), s.reading.uses
	if len(cuts)+len(s.reading.cutKeys) == 0 {
		return
	}

	deployed := s.app.deployedEntries()
	atRisk := map[stackfile.Cut]bool{}
	objectTo := func(cut cutValue, path ...string) {
		switch {
		case deployed[cut.name+"="+cut.value]:
		case s.preview != nil: // Each preview is a new stack, and reads the files that production may run on.
			stack.warn(s.describeCut(cut.Cut)+". "+cutFix, path...)
		case !atRisk[cut.Cut]:
			atRisk[cut.Cut] = true
			stack.addRisk(project.Risk{Code: project.RiskCutValue, Name: cut.Key, Cause: s.describeCut(cut.Cut), Fix: cutFix})
		}
	}

	environments := map[string]types.Mapping{}
	for key, spec := range stack.Services {
		environments[key] = environmentOf(spec)
	}
	for _, cut := range s.reading.cutKeys {
		if sent, isSent := environments[cut.service][cut.name]; isSent && sent == cut.value {
			objectTo(cut, "services", cut.service, "env_file")
		}
	}

	if len(cuts) > 0 && !s.app.takesSource {
		uses = s.findUses(ctx, stack.Name)
	}
	for _, cut := range cuts {
		fed := slices.DeleteFunc(slices.Clone(uses), func(use fileUse) bool { return !s.feeds(stack, cut.name, use) })
		isDeployedAt := func(use fileUse) bool {
			have := variables.Read(new(s.app.services[use.Object].Spec), use.Use)
			return have != nil && slices.Equal(have, variables.Read(stack.Services[use.path[1]], use.Use))
		}
		if len(fed) > 0 && !slices.ContainsFunc(fed, isDeployedAt) {
			objectTo(cut, fed[0].path...)
		}
	}
}

// feeds reports whether a variable reaches the stack through a use.
func (s *Source) feeds(stack *Stack, variable string, use fileUse) bool {
	_, keyIsSet := s.app.set[use.Key]
	isOverridden := keyIsSet && use.Kind == project.UseEnv
	isLeftOut := use.Object != "" && stack.Services[use.path[1]] == nil
	return !isOverridden && !isLeftOut && slices.Contains(variables.NamesIn(use.Use), variable)
}

// deployedEntries has NAME=VALUE for all values of the record and of any service.
func (a *appRecord) deployedEntries() map[string]bool {
	entries := map[string]bool{}
	for name, value := range a.deployedFrom.Values {
		entries[name+"="+value] = true
	}
	for _, service := range a.services {
		for _, entry := range orZero(service.Spec.TaskTemplate.ContainerSpec).Env {
			entries[entry] = true
		}
	}
	return entries
}

// logCutValues is for a command that only prints the files, and does not know what is deployed.
func (s *Source) logCutValues() {
	for _, cut := range slices.Concat(s.cutVariables(s.vars != nil), s.reading.cutKeys) {
		logrus.Warn(s.describeCut(cut.Cut))
	}
}
