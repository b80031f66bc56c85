package stack

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"go.yaml.in/yaml/v3"

	"skein/cmd/cli/stackfile"
)

// ErrNoFile is the error of Find outside a project's folder.
var ErrNoFile = errors.New("there is no compose.yaml in this directory or above it: name a file with -f")

// Dir returns the folder of the first file.
func (s *Source) Dir() string { return s.dir }

// Find is Open, but without Files it takes those that docker compose would: of COMPOSE_FILE, or else the nearest compose.yaml and its override.
func Find(in Input) (*Source, error) {
	s := Later(in)
	if err := s.find(); err != nil {
		return nil, err
	}
	return s, nil
}

// find opens the Compose files of a Source that has none yet.
func (s *Source) find() error {
	in := s.in
	if len(in.Files) == 0 {
		var err error
		if in.Files, err = s.defaultFiles(); err != nil {
			return err
		}
	}
	opened, err := Open(in)
	if err != nil {
		return err
	}

	opened.typed = s.typed
	opened.wasDiscovered = len(s.in.Files) == 0
	if len(s.envFiles()) > 0 {
		opened.takeEnvFiles(s)
	}
	*s = *opened
	return nil
}

// defaultFiles reads the env files of the working directory, since they may have COMPOSE_FILE.
func (s *Source) defaultFiles() (files []string, err error) {
	if s.dir, err = os.Getwd(); err != nil {
		return nil, err
	}
	env, err := s.environment(true)
	if err != nil {
		return nil, err
	}
	o, err := cli.NewProjectOptions(nil, cli.WithEnv(env.Values()), cli.WithConfigFileEnv, cli.WithDefaultConfigPath)
	if err != nil {
		return nil, err
	}
	if len(o.ConfigPaths) == 0 {
		return nil, ErrNoFile
	}

	for _, path := range o.ConfigPaths {
		if short, err := filepath.Rel(s.dir, path); err == nil {
			path = short
		}
		files = append(files, path)
	}
	return files, nil
}

// Name is that of the project in docker compose: COMPOSE_PROJECT_NAME, the key name, or the directory.
func (s *Source) Name(ctx context.Context) (string, error) {
	if env, err := s.environment(true); err != nil || env[consts.ComposeProjectName] != "" {
		return env[consts.ComposeProjectName], err
	}
	// The rest of the files may need variables that only the cluster has, and it is asked by this name.
	head := map[string]any{"services": map[string]any{}}
	if name := s.nameInFiles(); name != "" {
		head["name"] = name
	}
	text, _ := yaml.Marshal(head) // plain data
	onlyName := Source{in: s.in, dir: s.dir, vars: s.vars, files: []stackfile.File{{Name: s.files[0].Name, Text: text}}}
	m, err := onlyName.loadModel(ctx, "", false)
	if err != nil {
		return "", stackfile.Locate(s.located, err)
	}
	name, _ := m.options.GetProjectName()
	return loader.NormalizeProjectName(name), nil
}

// nameInFiles returns the last "name" that the files have, with its variables as they are written, or "".
func (s *Source) nameInFiles() (name string) {
	for _, f := range s.files {
		var named struct{ Name string }
		for documents := yaml.NewDecoder(bytes.NewReader(f.Text)); documents.Decode(&named) == nil; {
			if named.Name != "" {
				name = named.Name
			}
		}
	}
	return name
}
