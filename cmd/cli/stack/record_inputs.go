// This file says which files a deploy has read, for the next deploy and for the gate.

package stack

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
)

// envFileUse is what a deploy takes from one env file.
type envFileUse struct {
	givesValue, givesCredential bool
	isOfService                 bool
}

// recordInputs comes after recordValues. It returns what the gate must know. unjudged has Git's failure for those of the new files that
// would not count if it tracked them.
func (s *Source) recordInputs(ctx context.Context, stack *Stack, isNameImplied bool) (newly project.NewEnvFiles, unjudged map[string]error) {
	if stack.source == nil {
		return newly, unjudged
	}
	inputs := &stack.source.Inputs
	if s.isText() { // The web UI has no folder, so it changes nothing about the files in one.
		*inputs = s.app.deployedFrom.Inputs
		return newly, unjudged
	}

	root := findRoot()
	last := root.lastInputs(s.app.deployedFrom, s.typed.Files)
	folder := root.folderOf(s.in.Files)
	inputs.Folder = root.recordedFolder(folder, last)

	inputs.Files = s.in.repeated.files
	if len(s.typed.Files) > 0 {
		inputs.Files = root.repeatable(s.typed.Files)
	}
	inputs.EnvFiles = s.in.repeated.envFiles
	inputs.EnvFilesDigest = last.EnvFilesDigest
	if len(s.typed.EnvFiles) > 0 {
		inputs.EnvFiles = root.repeatable(s.typed.EnvFiles)
		inputs.EnvFilesDigest = root.digestOf(s.typed.EnvFiles)
	}
	if slices.Equal(inputs.EnvFiles, []string{project.Unrepeatable}) && s.readsOnlyDotEnv() {
		inputs.EnvFiles = nil // A .env that links to elsewhere is still the default.
	}

	unjudged = map[string]error{}
	for path, use := range sorted(s.envFileUses(stack)) {
		name, isInside := root.name(path)
		wasRead := slices.Contains(last.ReadEnvFiles, name)
		if !isInside || !wasRead && !use.givesValue {
			continue
		}
		inputs.ReadEnvFiles = append(inputs.ReadEnvFiles, name)

		isTyped := slices.ContainsFunc(s.typed.EnvFiles, func(typed string) bool { return absolutePath(typed) == path })
		if wasRead {
			continue
		}

		// A tracked file without credentials has the project's defaults, which are meant for all of its stacks.
		if !isTyped && !use.givesCredential {
			isTracked, err := s.git.isTracked(ctx, path)
			if isTracked {
				continue
			}
			if err != nil {
				unjudged[seenFrom(folder, name)] = err
			}
		}
		newly.Files = append(newly.Files, project.NewEnvFile{Path: seenFrom(folder, name), IsTyped: isTyped, IsOfService: use.isOfService})
	}

	// Whoever types the stack's name means it, as when a file that was tried on staging goes to production.
	if isNameImplied && len(s.typed.Files) > 0 {
		for _, name := range inputs.Files {
			isRemembered := slices.Contains(last.Files, name) && !last.isOfOtherApp
			if !isRemembered && !isUnrepeatable(name) {
				newly.ComposeFiles = append(newly.ComposeFiles, seenFrom(folder, name))
			}
		}
	}
	if !newly.IsEmpty() {
		newly.Project = inputs.Project
		newly.Folder = inputs.Folder
		newly.EnvFilesDigest = inputs.EnvFilesDigest
	}

	// An env file that this checkout lacks stays the stack's, until --env-file names others in the project.
	hasSwitched := !slices.Equal(inputs.EnvFiles, last.EnvFiles) && !slices.Contains(inputs.EnvFiles, project.Unrepeatable)
	for _, name := range last.ReadEnvFiles {
		if _, err := root.locate(name); err != nil && !hasSwitched && !isUnrepeatable(name) {
			inputs.ReadEnvFiles = append(inputs.ReadEnvFiles, name)
		}
	}

	*inputs = respell(*inputs, func(name string) string { return seenFrom(folder, name) })
	inputs.HasReadDotEnv = last.HasReadDotEnv || slices.Contains(inputs.ReadEnvFiles, dotEnvName)
	slices.Sort(inputs.ReadEnvFiles)
	inputs.ReadEnvFiles = slices.Compact(inputs.ReadEnvFiles)
	return newly, unjudged
}

// readsOnlyDotEnv reports whether the only env file is the one that would be read by default.
func (s *Source) readsOnlyDotEnv() bool {
	files := s.envFiles()
	return len(files) == 1 && absolutePath(files[0]) == filepath.Join(s.dir, dotEnvName)
}

func absolutePath(path string) string {
	absolute, _ := filepath.Abs(path) // Open has done the same, and has succeeded.
	return absolute
}

// envFileUses has each env file that the deploy names, by its absolute path.
func (s *Source) envFileUses(stack *Stack) map[string]envFileUse {
	uses := map[string]envFileUse{}
	for _, path := range s.envFiles() {
		uses[absolutePath(path)] = envFileUse{}
	}
	note := func(path string, givesCredential bool) {
		use := uses[path]
		use.givesValue = true
		use.givesCredential = use.givesCredential || givesCredential
		uses[path] = use
	}

	fileOfVar := s.dotEnvFilesOfIncludes()
	maps.Copy(fileOfVar, s.fileOfVar)
	for _, use := range stack.source.Uses {
		for _, name := range variables.NamesIn(use) {
			_, isKept := s.reading.kept[name]
			if use.Kind == project.UseEnvFile || isKept || stack.source.Origins[name] != project.ValueFromFile {
				continue
			}
			value := stack.source.Values[name]
			if path := fileOfVar[name]; path != "" && value != "" {
				grade := max(redact.GradeOf(name, value), redact.GradeOf(use.Key, value))
				note(path, use.Kind == project.UseSecret || grade == redact.GradeCredential)
			}
		}
	}

	for i, file := range s.reading.envFiles {
		spec := stack.Services[file.service]
		if spec == nil {
			continue
		}
		path := s.pathOfEnvFile(file.name)

		environment := environmentOf(spec)
		for _, key := range file.keys {
			_, isSet := s.app.set[key]
			isOverridden := isSet || s.declares(spec.Name, key) || s.inLaterEnvFile(i, key)
			value, hasValue := environment[key]
			if !file.missing && !isOverridden && hasValue {
				note(path, uses[path].givesCredential || redact.GradeOf(key, value) == redact.GradeCredential)
			}
		}
		use := uses[path]
		use.isOfService = true
		uses[path] = use
	}
	return uses
}

// dotEnvFilesOfIncludes returns, by variable, the .env beside an included file that the loader has taken it from.
func (s *Source) dotEnvFilesOfIncludes() map[string]string {
	fileOfVar := map[string]string{}
	for _, included := range s.located {
		if slices.Contains(s.in.Files, included.Name) {
			continue
		}
		dir := filepath.Dir(absolutePath(included.Name))
		for _, name := range keysOfDotEnv(dir) {
			fileOfVar[name] = filepath.Join(dir, dotEnvName)
		}
	}
	return fileOfVar
}

func keysOfDotEnv(dir string) []string {
	registerEnvFormats()
	keys, _ := keysOfEnvFile(types.EnvFile{Path: filepath.Join(dir, dotEnvName), Format: anyEncoding})
	return keys
}

// envFileRisks asks the managers what their gate will say about the new files. A routine deploy reads no new one, so it asks nothing.
func (d *Deployment) envFileRisks() ([]project.Risk, error) {
	if d.newEnvFiles.IsEmpty() {
		return nil, nil
	}
	refused, err := d.Check(project.Check{NewEnvFiles: d.newEnvFiles})
	return refused.Risks, err
}

// dropUnjudgedEnvFiles takes the files from the gate about which Git has failed to answer. The answer matters only for one that another
// stack reads, and only the managers know that.
func (d *Deployment) dropUnjudgedEnvFiles(unjudged map[string]error) error {
	if len(unjudged) == 0 {
		return nil
	}
	risks, err := d.envFileRisks()
	if err != nil {
		return err
	}

	for _, risk := range risks {
		if failure := unjudged[risk.Name]; failure != nil {
			d.stack.git.miss(failure, "%s would be shared with another stack, tracked or not", risk.Name)
		}
	}
	d.newEnvFiles.Files = slices.DeleteFunc(d.newEnvFiles.Files, func(f project.NewEnvFile) bool { return unjudged[f.Path] != nil })
	return nil
}
