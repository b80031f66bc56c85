package stackfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const maxText = 64 << 20

// Text reads a file as editors save it, and returns it as UTF-8 without a byte order mark. Lines that all end with CR get LF.
func Text(name string, r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), maxText+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > maxText:
		return nil, fmt.Errorf("%s is larger than %d MiB", name, maxText>>20)
	case bytes.IndexByte(text, 0) >= 0:
		return nil, fmt.Errorf("%s is no text, or UTF-16 without a byte order mark: save it as UTF-8", name)
	case !bytes.Contains(bytes.TrimRight(text, "\r\n"), []byte("\n")): // among other line ends a CR may be part of a value
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text, nil
}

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
