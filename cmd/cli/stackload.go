package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/compose/schema"
	compose "github.com/docker/cli/cli/compose/types"
	"github.com/docker/cli/cli/streams"

	"skein/cmd/cli/stackfile"
)

// stackSource is the files of a stack twice: for Docker's loader, and with their lines.
type stackSource struct {
	details compose.ConfigDetails
	files   []stackfile.File
}

// readStack reads at least one file. Standard input is put back for the deploy.
func readStack(docker *command.DockerCli, names []string) (s stackSource, err error) {
	for _, name := range names {
		var text []byte
		if name == "-" {
			text, err = io.ReadAll(docker.In())
			docker.SetIn(streams.NewIn(io.NopCloser(bytes.NewReader(text))))
		} else {
			text, err = os.ReadFile(name)
		}
		if err != nil {
			return s, err
		}
		config, err := loader.ParseYAML(text)
		if err != nil {
			return s, fmt.Errorf("%s: %w", name, err)
		}
		file, err := stackfile.Parse(name, text)
		if err != nil {
			return s, err
		}
		s.files = append(s.files, file)
		s.details.ConfigFiles = append(s.details.ConfigFiles, compose.ConfigFile{Filename: name, Config: config})
	}
	s.details.Version = schema.Version(s.details.ConfigFiles[0].Config)
	s.details.Environment = map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		s.details.Environment[name] = value
	}
	s.details.WorkingDir, err = filepath.Abs(filepath.Dir(names[0]))
	return s, err
}

// unloadable lists the keys that the loader refuses. It names only one itself, and no line.
func (s stackSource) unloadable() (notes []stackfile.Note) {
	if schema.Validate(map[string]any{"version": s.details.Version}, s.details.Version) != nil {
		return []stackfile.Note{stackfile.At(s.files[:1], "a stack needs format 3: remove this line", "version")}
	}
	for i, f := range s.details.ConfigFiles {
		for key, value := range f.Config {
			notes = append(notes, s.narrow(s.files[i:i+1], []string{key}, value)...)
		}
	}
	return notes
}

// narrow loads a file that has only value at path. If that fails it tries the members, down to the keys of one service or network.
func (s stackSource) narrow(file []stackfile.File, path []string, value any) (notes []stackfile.Note) {
	part := value
	for _, key := range slices.Backward(path[1:]) {
		part = map[string]any{key: part}
	}
	s.details.ConfigFiles = []compose.ConfigFile{{Config: map[string]any{"version": s.details.Version, path[0]: part}}}
	_, err := loader.Load(s.details)
	if err == nil {
		return nil
	}
	if members, ok := value.(map[string]any); ok && len(path) < 3 {
		for key, member := range members {
			notes = append(notes, s.narrow(file, append(slices.Clip(path), key), member)...)
		}
	}
	if len(notes) > 0 {
		return notes
	}
	text := err.Error()
	if forbidden, ok := errors.AsType[*loader.ForbiddenPropertiesError](err); ok {
		text = forbidden.Properties[path[len(path)-1]]
	}
	return []stackfile.Note{stackfile.At(file, text, path...)}
}
