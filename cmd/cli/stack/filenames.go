package stack

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// nameSources says which files a deploy reads, where the command line does not show that.
func (d *Deployment) nameSources(source *Source) {
	var lines strings.Builder
	if d.ComposeFirst && !d.Quiet { // "stack deploy" keeps Docker's output, and finds no file by itself.
		source.nameFiles(&lines)
	}
	if !d.Quiet {
		source.nameRepeatedFiles(&lines)
	}

	if d.NameSources == nil {
		fmt.Fprint(d.cli.Err(), lines.String())
		return
	}
	d.NameSources(strings.FieldsFunc(lines.String(), func(c rune) bool { return c == '\n' }))
}

// nameFiles says which Compose files were read, if there are several and the line of nameRepeatedFiles does not have them all.
func (s *Source) nameFiles(w io.Writer) {
	var names []string
	for _, file := range slices.Concat(s.files, s.located) {
		if !file.Alone && !slices.Contains(names, file.Name) {
			names = append(names, file.Name)
		}
	}

	if len(names) > max(1, len(s.in.repeated.files)) {
		fmt.Fprintln(w, "Compose files:", printable.Line(strings.Join(names, ", ")))
	}
}

// nameRepeatedFiles prints the flags that come from the stack's last deploy, unless they name the default files.
func (s *Source) nameRepeatedFiles(w io.Writer) {
	repeated := s.in.repeated
	var flags []string

	root := findRoot()
	isDefault := len(repeated.files) == 1 && s.dir == root.nearest && slices.Contains(cli.DefaultFileNames, filepath.Base(repeated.files[0]))
	if !isDefault {
		for _, name := range repeated.files {
			flags = append(flags, "-f "+shellquote.Word(name))
		}
	}

	for _, name := range repeated.envFiles {
		switch {
		case isUnrepeatable(name):
			flags = append(flags, "--env-file (a pipe or a file outside the project, whose values are kept)")
		case slices.Contains(repeated.missingEnvFiles, name):
			flags = append(flags, "--env-file "+shellquote.Word(name)+" (not here, so its values are kept)")
		case !s.readsOnlyDotEnv():
			flags = append(flags, "--env-file "+shellquote.Word(name))
		}
	}

	for _, profile := range repeated.profiles {
		flags = append(flags, "--profile "+shellquote.Word(profile))
	}
	if len(repeated.profiles) > 0 {
		flags = append(flags, "(without jobs and hooks; to enable no profile, set COMPOSE_PROFILES=)")
	}

	if len(flags) > 0 {
		fmt.Fprintln(w, "As in the last deploy:", printable.Line(strings.Join(flags, " ")))
	}
	if dotEnv := filepath.Join(s.dir, dotEnvName); s.passesOver(dotEnv) {
		name := printable.Line(shellquote.Word(root.shorten(dotEnv)))
		fmt.Fprintf(w, "%s is not read instead. To go back to it, pass --env-file %[1]s\n", name)
	}
}

// passesOver reports whether the user may expect .env to replace a missing env file. For a staging stack, it has production's values.
func (s *Source) passesOver(dotEnv string) bool {
	missing := s.in.repeated.missingEnvFiles
	isRead := slices.ContainsFunc(s.envFiles(), func(path string) bool { return absolutePath(path) == dotEnv })
	if len(missing) == 0 || isRead || isMissing(dotEnv) {
		return false
	}
	return s.in.repeated.hasReadDotEnv || slices.Contains(missing, project.Unrepeatable)
}

// overrideRisks finds an override file that is meant for development, and would reach the cluster because a deploy runs in a developer's
// folder. If Git ignores the first file too, its rules say nothing about the others.
func (s *Source) overrideRisks(ctx context.Context) (risks []project.Risk) {
	if !s.wasDiscovered {
		return nil
	}

	paths := []string{s.files[0].Name}
	var added []stackfile.File
	for _, file := range s.files[1:] {
		name := s.recordedName(file)
		if !slices.ContainsFunc(s.app.deployedFrom.Files, func(f project.SourceFile) bool { return f.Name == name }) {
			added = append(added, file)
			paths = append(paths, file.Name)
		}
	}
	if len(added) == 0 {
		return nil
	}

	ignored, err := s.git.ignoredAmong(ctx, s.dir, paths)
	for _, file := range added {
		name := s.recordedName(file)
		if err != nil {
			s.git.miss(err, "%s would be deployed, ignored or not", name)
		}
		if !slices.Contains(ignored, file.Name) || slices.Contains(ignored, s.files[0].Name) {
			continue
		}

		risks = append(risks, project.Risk{
			Code:  project.RiskIgnoredFile,
			Name:  name,
			Cause: fmt.Sprintf("this deploy would add %s, which Git ignores, so it may be only for development", name),
			Fix:   "Choose the files with -f",
		})
	}
	return risks
}
