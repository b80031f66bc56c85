package deploy

import (
	"io"

	"skein/cmd/cli/output"
)

// wrapped breaks long lines at spaces if it writes to a terminal. Each write must consist of whole lines.
type wrapped struct{ to io.Writer }

func (w wrapped) Write(lines []byte) (int, error) {
	if _, err := io.WriteString(w.to, output.Wrap(string(lines), output.Width(w.to))); err != nil {
		return 0, err
	}
	return len(lines), nil
}

// Unwrap is for output.Width.
func (w wrapped) Unwrap() io.Writer { return w.to }
