package stack

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/pkg/kvfile"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// The readers of Compose files.
const (
	readerCompose = project.ReaderCompose
	readerDocker  = "docker"
)

// Input is what the user names.
type Input struct {
	Files    []string // "-" is Stdin
	Stdin    io.Reader
	Env      []string
	EnvFiles []string
	Profiles []string
	Reader   string // "compose", "docker", or "" to choose

	repeated repeated
}

// Source is the Compose files of a stack. Each is read once: it may be a pipe.
type Source struct {
	in      Input
	typed   Input // in, without the files that were found or repeated
	dir     string
	files   []stackfile.File
	located []stackfile.File // with those that they include
	vars    types.Mapping    // of the env files, once they are read
	cuts    stackfile.Cuts   // among vars
	preview *previewer       // nil: the files are taken as they are
	edited  *deployedApp     // set if the files are a Text
	app     appRecord
	reading reading
	images  imageFacts
	git     checkouts
	// findCommit waits for Git. It is nil unless the files are about to be deployed from a folder.
	findCommit func(*Stack) project.Commit
	// fileOfVar has, for each of vars, the absolute path of its env file.
	fileOfVar map[string]string
	// release is set for a promotion. standIns names the variables to which it has given no real value.
	release  *project.Release
	standIns []string
	// heldVariables has the deployed values that replace the folder's. It is empty until the files have been read once.
	heldVariables map[string]string
	// wasDiscovered is set if no flag has named the files.
	wasDiscovered bool
	// askedOfShell names the variables that the env files refer to, and would take from the shell.
	askedOfShell []string
}

// Open reads the files.
func Open(in Input) (*Source, error) {
	switch {
	case len(in.Files) == 0:
		return nil, errors.New("specify a Compose file (with --compose-file)")
	case in.Reader != "" && in.Reader != readerCompose && in.Reader != readerDocker:
		return nil, fmt.Errorf("invalid option %s for flag --reader: want compose or docker", in.Reader)
	case in.Reader == readerDocker && len(in.Profiles) > 0:
		return nil, errors.New("--profile needs --reader compose")
	}
	dir, err := filepath.Abs(filepath.Dir(in.Files[0]))
	if err != nil {
		return nil, err
	}
	s := &Source{in: in, typed: in, dir: dir}
	for _, name := range in.Files {
		var f stackfile.File
		if name == "-" {
			f, err = stackfile.Read(name, in.Stdin)
		} else {
			f, err = stackfile.Open(name)
		}
		if err != nil {
			return nil, err
		}
		s.files = append(s.files, f)
	}
	if err := stackfile.CheckReferenced(s.files); err != nil {
		return nil, err
	}
	s.located = stackfile.WithIncluded(s.files)
	return s, nil
}

// isCI is false in the web UI, whose box for variables is no environment.
func (s *Source) isCI() bool { return types.NewMapping(s.in.Env)["CI"] != "" && !s.isText() }

// envFiles are those that the user named, else those that the stack remembers and that are here, else .env if there is one.
func (s *Source) envFiles() []string {
	if len(s.in.repeated.envFiles) > 0 {
		return s.in.EnvFiles
	}

	name := filepath.Join(s.dir, ".env")
	if st, err := os.Stat(name); err == nil && !st.IsDir() && len(s.in.EnvFiles) == 0 {
		return []string{name}
	}
	return s.in.EnvFiles
}

// lacksEnvFile reports whether the deploy has no env file at all, or lacks one of those that the stack remembers.
func (s *Source) lacksEnvFile() bool {
	return len(s.envFiles()) == 0 || len(s.in.repeated.missingEnvFiles) > 0
}

// folderEnvironment is the variables of the process over those of the env files. dotEnv allows .env where the user named none.
func (s *Source) folderEnvironment(dotEnv bool) (types.Mapping, error) {
	env := types.NewMapping(s.in.Env)
	if !dotEnv && len(s.in.EnvFiles) == 0 {
		return env, nil
	}
	if s.vars == nil {
		vars := types.Mapping{}
		s.cuts = stackfile.Cuts{}
		s.fileOfVar = map[string]string{}
		lookup := func(name string) (string, bool) {
			if earlier, isDefined := vars[name]; !isDefined || earlier != env[name] {
				s.askedOfShell = append(s.askedOfShell, name)
			}
			return env.Resolve(name)
		}
		for i, name := range s.envFiles() {
			before := maps.Clone(vars)
			f, err := os.Open(name)
			if err != nil {
				return nil, err
			}
			if err := errors.Join(s.cuts.Parse(f, name, vars, lookup, nil), f.Close()); err != nil {
				return nil, err
			}

			for variable, value := range vars {
				if earlier, wasRead := before[variable]; !wasRead || earlier != value {
					s.fileOfVar[variable] = absolutePath(name)
				}
			}
			if i+1 == s.in.repeated.outranked {
				s.in.repeated.restoreOverrides(vars)
			}
		}
		s.vars = vars
	}
	return env.Merge(s.vars), nil
}

// takeEnvFiles takes over what another Source has read of the same env files. They may be pipes, which cannot be read again.
func (s *Source) takeEnvFiles(from *Source) {
	s.vars = from.vars
	s.cuts = from.cuts
	s.fileOfVar = from.fileOfVar
	s.askedOfShell = from.askedOfShell
}

// anyEncoding is the usual format of env files, in UTF-16 too.
const anyEncoding = "dotenv-any-encoding"

// registerEnvFormats adds that one and "raw", which compose-go leaves to its user.
var registerEnvFormats = sync.OnceFunc(func() {
	dotenv.RegisterFormat(anyEncoding, stackfile.ParseEnv)
	dotenv.RegisterFormat("raw", parseRawEnv)
})

func parseRawEnv(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	text, err := stackfile.EnvText(name, r)
	if err != nil {
		return err
	}
	pairs, err := kvfile.ParseFromReader(bytes.NewReader(text), lookup)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	maps.Copy(vars, types.NewMapping(pairs))
	return nil
}
