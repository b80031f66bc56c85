package stackfile

import (
	"bytes"
	"fmt"
	"os"
)

// Open reads the Compose file at a path.
func Open(name string) (File, error) {
	r, err := os.Open(name)
	if err != nil {
		return File{}, err
	}
	defer r.Close()
	return Read(name, r)
}

// syntaxError adds a cause that the parser leaves out and an editor does not show.
func (f File) syntaxError(err error) error {
	var near int // the parser may name the line before
	_, _ = fmt.Sscanf(err.Error(), "yaml: line %d:", &near)
	for i, line := range bytes.Split(f.Text, []byte("\n")) {
		var cause string
		switch line = bytes.TrimLeft(line, " "); {
		case i+1 >= near && bytes.HasPrefix(line, []byte("\t")):
			cause = "indented with a tab: YAML wants spaces"
		case i+1 >= near && bytes.HasPrefix(line, []byte("```")):
			cause = "a code fence of Markdown: remove the line"
		case bytes.HasPrefix(line, []byte("\u00a0")), bytes.Contains(line, []byte(":\u00a0")):
			cause = "a no-break space, as copied from a web page: YAML wants plain spaces"
		case i+1 >= near && bytes.HasSuffix(bytes.TrimSpace(line), []byte(": *")):
			cause = `a star begins an alias in YAML: write "*"`
		default:
			continue
		}
		return fmt.Errorf("%s: %w\n%[1]s:%[3]d: %s", f.Name, err, i+1, cause)
	}
	return fmt.Errorf("%s: %w", f.Name, err)
}
