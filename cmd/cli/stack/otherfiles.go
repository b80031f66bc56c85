// This file notices other Compose files than the last deploy's: an incomplete -f, or a forgotten one that the stack cannot repeat.

package stack

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"skein/cmd/cli/stackfile"
	"skein/runtime/shellquote"
)

// OtherFiles says how the Compose files differ from the last deploy's. It is "" if they have the same names, or if those are not known.
func (d *Deployment) OtherFiles() string { return d.otherFiles }

// recordedName is the same in each checkout and on each system: the path within the project's folder, or else the base name.
func (s *Source) recordedName(f stackfile.File) string {
	if f.Alone {
		return f.Name // The web UI has it from the record.
	}

	absolute, _ := filepath.Abs(f.Name) // Without it, Rel fails.
	name, err := filepath.Rel(s.dir, absolute)
	if err != nil || !filepath.IsLocal(name) || f.Name == "-" {
		return filepath.Base(f.Name)
	}
	return filepath.ToSlash(name)
}

func (s *Source) compareFileNames() string {
	var last, now []string
	for _, f := range s.app.deployedFrom.Files {
		last = append(last, f.Name)
	}
	for _, f := range s.files {
		now = append(now, s.recordedName(f))
	}

	areKnown := len(last) > 0 && !slices.Contains(last, "-") && !s.app.deployedFrom.Outdated
	// Clients before 0.14.0 record only base names.
	isSame := func(recorded, name string) bool { return recorded == name || recorded == path.Base(name) }
	if !areKnown || slices.EqualFunc(last, now, isSame) {
		return ""
	}
	return fmt.Sprintf("it comes from %s, but the last deploy from %s. To use those again, pass %s",
		strings.Join(now, " + "), strings.Join(last, " + "), s.fileFlags(last))
}

// fileFlags spells recorded names for the current directory.
func (s *Source) fileFlags(names []string) string {
	var flags []string
	remark := ""
	for _, name := range names {
		local := filepath.Join(filepath.Dir(s.files[0].Name), name)
		if _, err := os.Stat(local); err != nil {
			local = name
			remark = ", with the folders that they are in"
		}

		flags = append(flags, "-f "+shellquote.Word(filepath.ToSlash(local)))
	}
	return strings.Join(flags, " ") + remark
}
