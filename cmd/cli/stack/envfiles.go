package stack

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file notes which keys services have from env files, and keeps those of a file that a checkout lacks.

const dotEnvName = ".env"

// maxEnvironment is the managers' bound on each list of a spec.
const maxEnvironment = 10_000

// serviceEnvFile is one entry of a service's env_file.
type serviceEnvFile struct {
	service string   // its key in the Compose file
	name    string   // from the project's folder
	keys    []string // sorted
	missing bool
}

// ReadVariables reads a file in the format of .env. It refuses a reference to a variable that the file does not define, which is more
// likely a $ in a password, unless the reference says what holds then, as ${NAME:-default} does.
func ReadVariables(name string, r io.Reader) (map[string]string, error) {
	text, err := stackfile.EnvText(name, r)
	if err != nil {
		return nil, err
	}
	if key, found := stackfile.KeyWithUndefinedReference(text); found {
		return nil, fmt.Errorf("%s: %s has no value, or refers to a variable that is not defined above it: put a value with $ in single quotes", name, key)
	}
	values := map[string]string{}
	if err := stackfile.ParseEnv(bytes.NewReader(text), name, values, nil); err != nil {
		return nil, err
	}
	return values, nil
}

// ImportVariables returns the variables of an env file that an app can store, and a warning for each other one.
func ImportVariables(name string, r io.Reader) (values map[string]string, warnings []string, err error) {
	values, err = ReadVariables(name, r)
	if err != nil {
		return nil, nil, err
	}
	if len(values) == 0 {
		return nil, nil, fmt.Errorf("%s: nothing to store: want lines of NAME=VALUE", name)
	}

	for _, key := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(key, "COMPOSE_") {
			warnings = append(warnings, key+" is left out: it decides how Compose files are read, so keep it in .env")
			delete(values, key)
		}
	}

	if len(values) == 0 {
		return nil, nil, fmt.Errorf("nothing to store: %s", strings.Join(warnings, "; "))
	}
	return values, warnings, nil
}

// checkEnvironmentSizes refuses at once what the managers would. To hide that many values in their refusal would take many seconds.
func (s *Stack) checkEnvironmentSizes() error {
	for key, spec := range sorted(s.Services) {
		if count := len(spec.TaskTemplate.ContainerSpec.Env); count > maxEnvironment {
			return fmt.Errorf("%sthe service has %d variables, but can have at most %d: give it the others as a file", s.place("services", key), count, maxEnvironment)
		}
	}
	return nil
}

// noteEnvFiles takes the env files out of a project that are missing and whose values the cluster has.
func (s *Source) noteEnvFiles(p *types.Project) {
	s.reading.envFiles = nil
	for key, service := range sorted(p.Services) {
		var toRead []types.EnvFile
		for _, f := range service.EnvFiles {
			name, _ := filepath.Rel(s.dir, f.Path) // It is empty for another drive.
			file := serviceEnvFile{service: key, name: filepath.ToSlash(cmp.Or(name, filepath.Clean(f.Path))), missing: true}
			if !s.isText() {
				file.keys, file.missing = keysOfEnvFile(f)
			}
			if !s.isText() && (!file.missing || !s.app.standsInFor(file.name)) {
				toRead = append(toRead, f)
			}
			s.reading.envFiles = append(s.reading.envFiles, file)
		}
		service.EnvFiles = toRead
		p.Services[key] = service
	}
}

// keysOfEnvFile leaves errors to the loader, and pipes too, which can be read only once.
func keysOfEnvFile(f types.EnvFile) (keys []string, missing bool) {
	info, err := os.Stat(f.Path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, errors.Is(err, fs.ErrNotExist)
	}
	file, err := os.Open(f.Path)
	if err != nil {
		return nil, false
	}
	defer file.Close()
	values := map[string]string{}
	_ = dotenv.ParseWithFormat(file, f.Path, values, func(string) (string, bool) { return "any", true }, f.Format)
	return slices.Sorted(maps.Keys(values)), false
}

// standsInFor reports whether the cluster has values in place of an env file. For a name that it has never seen, the loader's error stays.
func (a *appRecord) standsInFor(file string) bool {
	if file == dotEnvName && len(a.set) > 0 {
		return true
	}
	wasRead := slices.ContainsFunc(a.deployedFrom.Uses, func(use project.Use) bool { return use.File == file }) ||
		file == dotEnvName && len(a.deployedFrom.ReadsDotEnv) > 0
	if wasRead && a.knowsFiles() && len(a.RemovedEnv) > 0 {
		return true
	}
	for _, service := range a.services {
		mayHaveRead := !a.knowsFiles() && len(orZero(service.Spec.TaskTemplate.ContainerSpec).Env) > 0
		if wasRead || mayHaveRead {
			return true
		}
	}
	return false
}

// declares reports whether the key environment of a service has a name, which then wins over its env files.
func (s *Source) declares(service, key string) bool {
	if s.reading.declared == nil {
		s.reading.declared = map[[2]string]bool{}
		for _, use := range s.reading.uses {
			if use.Kind == project.UseEnv {
				s.reading.declared[[2]string{use.Object, use.Key}] = true
			}
		}
	}
	return s.reading.declared[[2]string{service, key}]
}

func (s *Source) keepMissingEnvFiles(stack *Stack) {
	for i := range s.reading.envFiles {
		file := &s.reading.envFiles[i]
		spec := stack.Services[file.service]
		if !file.missing || spec == nil {
			continue
		}
		if s.isText() && !s.app.standsInFor(file.name) {
			stack.refuse("the cluster has no values of "+file.name+": use environment, with variables", "services", file.service, "env_file")
		}

		var kept []string
		have, added := environmentOf(spec), map[string]string{}
		for key, value := range sorted(s.app.valuesOfEnvFile(spec.Name, file.name)) {
			other, hasOther := have[key]
			// Without a record, a value that another env file still gives is taken to be that file's.
			fromOtherFile := !s.app.knowsFiles() && hasOther && other == value
			if fromOtherFile || s.declares(spec.Name, key) || s.inLaterEnvFile(i, key) {
				continue
			}
			file.keys = append(file.keys, key)
			added[key] = value
			if _, isSet := s.app.set[key]; !isSet {
				kept = append(kept, key)
			}
		}
		variables.WriteEnvironment(spec, added)

		// A missing file is routine in CI. Only a guess at its keys needs a warning.
		if len(kept) > 0 && !s.isText() && !s.app.knowsFiles() {
			stack.warnOfMissingValue(fmt.Sprintf("%s is missing, so these keep their deployed values: %.500s", file.name, strings.Join(kept, ", ")), "services", file.service, "env_file")
		}
	}
}

// inLaterEnvFile reports whether an env file that wins over the one with an index has a key.
func (s *Source) inLaterEnvFile(index int, key string) bool {
	files := s.reading.envFiles
	return slices.ContainsFunc(files[index+1:], func(later serviceEnvFile) bool {
		_, hasKey := slices.BinarySearch(later.keys, key)
		return later.service == files[index].service && hasKey
	})
}

// valuesOfEnvFile returns what a deployed service has from an env file. A service that is new to the file gets what others have from it.
func (a *appRecord) valuesOfEnvFile(service, file string) map[string]string {
	if !a.knowsFiles() { // Any key may be from there.
		own := orZero(a.services[service].Spec.TaskTemplate.ContainerSpec).Env
		return types.NewMappingWithEquals(own).ToMapping()
	}
	own, ofOthers := map[string]string{}, map[string]string{}
	environments := map[string]types.Mapping{} // by service
	for _, use := range a.deployedFrom.Uses {
		if environments[use.Object] == nil {
			environments[use.Object] = environmentOf(a.lastSpec(use.Object))
		}

		value, hasValue := environments[use.Object][use.Key]
		switch {
		case use.File != file || !hasValue:
		case use.Object == service:
			own[use.Key] = value
		default:
			ofOthers[use.Key] = value
		}
	}
	if len(own) > 0 {
		return own
	}
	return ofOthers
}

func (s *Source) describeEnvFiles(stack *Stack, source *project.Source) {
	for i, file := range s.reading.envFiles {
		spec := stack.Services[file.service]
		if spec == nil {
			continue
		}
		if file.name == dotEnvName {
			source.ReadsDotEnv = append(source.ReadsDotEnv, spec.Name)
		}
		for _, key := range file.keys {
			if !s.declares(spec.Name, key) && !s.inLaterEnvFile(i, key) {
				source.Uses = append(source.Uses, project.Use{Kind: project.UseEnvFile, Object: spec.Name, Key: key, File: file.name})
			}
		}
	}
}

func environmentOf(spec *swarm.ServiceSpec) types.Mapping { return variables.EnvironmentOf(spec) }
