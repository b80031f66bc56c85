package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/atomicwriter"
	"go.yaml.in/yaml/v3"

	"skein/manager/api/printable"
)

const (
	composeFile = "compose.yaml"
	reportFile  = "report.txt"
)

// write writes the stack's directory, for its owner alone: variables often hold passwords. It keeps a Compose file that is there, which the owner
// may have edited, and which has the numbers of replicas from before a stop.
func (s *stack) write(dir string) (kept bool, _ error) {
	if !filepath.IsLocal(s.name) {
		return false, fmt.Errorf("stack %.100q has no name for a directory: choose the others with --stack", s.name)
	}
	dir = filepath.Join(dir, s.name)
	if _, err := os.Stat(filepath.Join(dir, composeFile)); !errors.Is(err, fs.ErrNotExist) {
		return true, err
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(escaped(s.file)), encoder.Close()); err != nil {
		return false, err
	}
	s.files[composeFile] = text.Bytes()
	names := append(slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), func(name string) bool { return name == composeFile }), composeFile) // last: it says that all is there
	for _, name := range names {
		if !filepath.IsLocal(name) {
			return false, fmt.Errorf("%.100q of stack %s is no name for a file", name, s.name)
		}
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), atomicwriter.WriteFile(path, s.files[name], 0o600)); err != nil {
			return false, err
		}
	}
	return false, nil
}

// report says what does not fit.
func report(src *inventory, stacks []*stack) string {
	var text strings.Builder
	section := func(title string, notes []string) {
		if len(notes) > 0 {
			fmt.Fprintf(&text, "%s\n", printable.Line(title))
		}
		for _, note := range notes {
			fmt.Fprintf(&text, "  %s\n", printable.Line(note))
		}
	}
	for _, s := range stacks {
		section(s.name, s.notes)
	}
	section("The source", append(src.notes, `Logins at registries cannot be read: give them again with "skein registry login".`))
	return text.String()
}
