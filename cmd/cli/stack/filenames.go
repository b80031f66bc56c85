package stack

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/printable"
)

// nameFiles says which Compose files were read, if there are several. A deploy runs in a developer's folder,
// where an override file that is meant for development would otherwise reach the cluster unnoticed.
func (s *Source) nameFiles(ctx context.Context, w io.Writer, onlyWarnings bool) {
	var names []string
	for _, file := range slices.Concat(s.files, s.located) {
		if !file.Alone && !slices.Contains(names, file.Name) {
			names = append(names, file.Name)
		}
	}
	if len(names) < 2 {
		return
	}

	if !onlyWarnings {
		fmt.Fprintln(w, "Compose files:", printable.Line(strings.Join(names, ", ")))
	}
	for _, name := range names {
		if isIgnoredByGit(ctx, name) {
			fmt.Fprintf(w, "warning: Git ignores %s, but it is part of this deploy: if it is only for development, choose the files with -f\n", printable.Line(name))
		}
	}
}

// isIgnoredByGit is false for a tracked file, and wherever Git cannot tell: outside a checkout, or if it is not installed.
func isIgnoredByGit(ctx context.Context, path string) bool {
	ignored, err := gitFiles(ctx, filepath.Dir(path), "--others", "--ignored", "--exclude-standard", "--", ":(literal)"+filepath.Base(path))
	return err == nil && len(ignored) > 0
}
