package output

import "io"

// Wrapped returns a writer that applies Wrap if w is a terminal. Each write must consist of whole lines.
func Wrapped(w io.Writer) io.Writer { return wrapped{w} }

type wrapped struct{ to io.Writer }

func (w wrapped) Write(lines []byte) (int, error) {
	if _, err := io.WriteString(w.to, Wrap(string(lines), Width(w.to))); err != nil {
		return 0, err
	}
	return len(lines), nil
}

// Unwrap is for Width.
func (w wrapped) Unwrap() io.Writer { return w.to }
