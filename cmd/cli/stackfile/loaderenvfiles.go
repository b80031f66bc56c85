// This file checks the env files that the loader parses by itself, where ParseEnv cannot take its place.

package stackfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// checkLoaderEnvFiles parses the env files of a file's includes, and its label files, on trial. Other errors than limits are left to the loader.
func (f File) checkLoaderEnvFiles() error {
	names := f.EnvFilesOfIncludes()
	for _, service := range members(members(f.root)["services"]) {
		for _, name := range includedPaths(members(service)["label_file"]) {
			names = append(names, pathFrom(filepath.Dir(f.Name), name))
		}
	}

	for _, name := range names {
		if err := parseEnvOnTrial(name); errors.Is(err, errEnvLimit) {
			return err
		}
	}
	return nil
}

// EnvFilesOfIncludes returns the paths of the env files that give the included files their variables. They need not exist.
func (f File) EnvFilesOfIncludes() (paths []string) {
	for _, include := range members(f.root)["include"].Content {
		for _, name := range envFilesOfInclude(*include) {
			paths = append(paths, pathFrom(filepath.Dir(f.Name), name))
		}
	}
	return paths
}

func pathFrom(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

// envFilesOfInclude returns those that an entry of include names, or else the .env of its project.
func envFilesOfInclude(include yaml.Node) []string {
	options := members(include)
	if named := includedPaths(options["env_file"]); len(named) > 0 {
		return named
	}
	if dir := options["project_directory"].Value; dir != "" {
		return []string{filepath.Join(dir, ".env")}
	}
	if paths := includedPaths(include); len(paths) > 0 {
		return []string{filepath.Join(filepath.Dir(paths[0]), ".env")}
	}
	return nil
}

func parseEnvOnTrial(name string) error {
	// A pipe can be read only once.
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return err
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()

	text, err := EnvText(name, file)
	if err != nil {
		return err
	}
	noteBareNames(text)

	// Every variable counts as set, or the parser would warn of those that the loader gets from the shell.
	vars := map[string]string{}
	return ParseEnv(bytes.NewReader(text), name, vars, func(variable string) (string, bool) { return vars[variable], true })
}
