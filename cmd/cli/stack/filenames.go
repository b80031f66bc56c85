package stack

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// nameFiles says which Compose files were read, if there are several.
func (s *Source) nameFiles(w io.Writer) {
	var names []string
	for _, file := range slices.Concat(s.files, s.located) {
		if !file.Alone && !slices.Contains(names, file.Name) {
			names = append(names, file.Name)
		}
	}

	if len(names) > 1 {
		fmt.Fprintln(w, "Compose files:", printable.Line(strings.Join(names, ", ")))
	}
}

// overrideRisks finds an override file that is meant for development, and would reach the cluster because a deploy runs in a developer's
// folder. If Git ignores the first file too, its rules say nothing about the others.
func (s *Source) overrideRisks(ctx context.Context) (risks []project.Risk) {
	if !s.wasDiscovered {
		return nil
	}

	for _, file := range s.files[1:] {
		name := s.recordedName(file)
		isDeployed := slices.ContainsFunc(s.app.deployedFrom.Files, func(f project.SourceFile) bool { return f.Name == name })
		if isDeployed || !isIgnoredByGit(ctx, file.Name) || isIgnoredByGit(ctx, s.files[0].Name) {
			continue
		}

		risks = append(risks, project.Risk{
			Name:  name,
			Cause: fmt.Sprintf("this deploy would add %s, which Git ignores, so it may be only for development", name),
			Fix:   "Choose the files with -f",
		})
	}
	return risks
}

// isIgnoredByGit is false for a tracked file, and wherever Git cannot tell: outside a checkout, or if it is not installed.
func isIgnoredByGit(ctx context.Context, path string) bool {
	ignored, err := gitFiles(ctx, filepath.Dir(path), "--others", "--ignored", "--exclude-standard", "--", ":(literal)"+filepath.Base(path))
	return err == nil && len(ignored) > 0
}
