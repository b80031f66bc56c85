// This file repeats the -f and --env-file of a stack's last deploy.

package stack

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// repeated is what an Input has from the stack's record, and not from the command line.
type repeated struct {
	files, envFiles []string // from the root
	// profiles are enabled without their jobs and hooks.
	profiles []string
	// missingEnvFiles are those of envFiles that cannot be read here.
	missingEnvFiles []string
	// outranked counts the Input's EnvFiles that come before a missing one, which may have overridden their values.
	outranked int
	// hasReadDotEnv is that of project.Inputs.
	hasReadDotEnv bool
	// deployed has the values that the stack has from env files.
	deployed map[string]string
}

func (r repeated) isEmpty() bool { return len(r.files)+len(r.envFiles) == 0 }

// Later returns a Source without files, for a stack whose name is known. Recall finds them.
func Later(in Input) *Source { return &Source{in: in, typed: in} }

// Recall fetches the stack's record, and fills in each of -f, --env-file and --profile that the user has left out. It comes before Prepare,
// which gets the same record from o.
func (s *Source) Recall(o *Options) error {
	if err := o.check(); err != nil {
		return err
	}

	record, err := o.Record()
	if err == nil {
		err = s.recall(orZero(record.Source))
	}
	if err == nil {
		err = s.recallProfiles(*record)
	}
	if err != nil {
		return fmt.Errorf("%w\nstack %s was not deployed: nothing was changed", err, o.Name)
	}

	o.Record = func() (*project.Record, error) { return record, nil }
	return nil
}

func (s *Source) recall(deployed project.Source) error {
	root := findRoot()
	last := root.lastInputs(deployed, s.typed.Files)

	in := s.typed
	if len(in.EnvFiles) == 0 {
		in.repeatEnvFiles(root, last.EnvFiles, deployed)
	}
	if len(in.Files) == 0 {
		if err := in.repeatFiles(root, last); err != nil {
			return err
		}
	}

	wasFoundAlike := len(s.files) > 0 && s.in.repeated.isEmpty() && in.repeated.isEmpty()
	if wasFoundAlike {
		return nil
	}

	// What the user has typed may be a pipe, which cannot be read again.
	recalled := &Source{in: in, dir: s.dir, files: s.files, located: s.located}
	if len(s.typed.EnvFiles) > 0 {
		recalled.takeEnvFiles(s)
	}
	if len(s.typed.Files) == 0 {
		if err := recalled.find(); err != nil {
			return err
		}
	}

	recalled.typed = s.typed
	*s = *recalled
	return nil
}

// repeatFiles takes all Compose files of the last deploy or none: a part of them may be the setup for development.
func (in *Input) repeatFiles(root projectRoot, last lastInputs) error {
	names := last.Files
	repeatable := slices.DeleteFunc(slices.Clone(names), isUnrepeatable)
	if len(repeatable) == 0 {
		return nil
	}
	if last.isOfOtherApp {
		return fmt.Errorf("the last deploy read its Compose files in %q of this checkout, and you are in the folder of other ones: "+
			"deploy from there, or name the Compose files with -f", last.Folder.Path)
	}
	if len(repeatable) < len(names) {
		return fmt.Errorf("the last deploy read a Compose file from a pipe or from outside the project, beside %s: name all files with -f",
			printable.Line(strings.Join(repeatable, ", ")))
	}

	for _, name := range names {
		path, err := root.locate(name)
		if err != nil {
			return fmt.Errorf("the last deploy read %s, which %w: add that file, or name the Compose files with -f", printable.Line(name), err)
		}
		in.Files = append(in.Files, path)
	}
	in.repeated.files = names
	return nil
}

func isUnrepeatable(name string) bool { return name == project.Unrepeatable }

func (in *Input) repeatEnvFiles(root projectRoot, names []string, deployed project.Source) {
	in.repeated.envFiles = names
	in.repeated.hasReadDotEnv = deployed.Inputs.HasReadDotEnv
	for _, name := range names {
		path, err := root.locate(name)
		if err != nil {
			in.repeated.missingEnvFiles = append(in.repeated.missingEnvFiles, name)
			in.repeated.outranked = len(in.EnvFiles)
			continue
		}
		in.EnvFiles = append(in.EnvFiles, path)
	}

	in.repeated.deployed = map[string]string{}
	for name, value := range deployed.Values {
		if deployed.Origins[name] == project.ValueFromFile {
			in.repeated.deployed[name] = value
		}
	}
	maps.Copy(in.repeated.deployed, deployed.Shadowed)
}

// restoreOverrides does the work of a missing env file on the values of those before it. Otherwise a checkout that has only
// defaults.env would undo what production.env has overridden.
func (r repeated) restoreOverrides(vars map[string]string) {
	for name, value := range r.deployed {
		if _, isRead := vars[name]; isRead {
			vars[name] = value
		}
	}
}

// preferKeptToDotEnv is for included files, for which the loader reads .env by itself. That must not replace a missing env file either.
func (s *Source) preferKeptToDotEnv(kept map[string]string) {
	if len(s.in.repeated.missingEnvFiles) == 0 {
		return
	}
	for _, name := range keysOfDotEnv(s.dir) {
		if _, isKept := kept[name]; isKept {
			delete(s.reading.ofIncludes, name)
		}
	}
}
