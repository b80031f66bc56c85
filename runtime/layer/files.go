package layer

import (
	"archive/tar"
	"context"
	"fmt"
	"io"

	"github.com/containerd/errdefs"
)

// PackFiles is Pack for a directory that is no layer, such as a volume: its files may have the names of whiteouts. Options.Files reads it.
// The archive has the directory itself, under the name top.
func PackFiles(ctx context.Context, w io.Writer, dir, top string) error {
	return pack(w, dir, &packer{ctx: ctx, top: top, files: true})
}

// isMarker reports whether an entry is one that Pack writes for a whiteout or an opaque directory, as a volume with an overlay's layers has
// them. A file of such a name has a mode or a time.
func isMarker(h *tar.Header) bool {
	return h.Typeflag == tar.TypeReg && h.Mode == 0 && h.Size == 0 && h.ModTime.Unix() <= 0
}

// unended reads an archive before its end mark. Package tar takes the end of the input between two entries for that mark.
type unended struct{ io.Reader }

func (r unended) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	switch {
	case err != io.EOF:
		return n, err
	case n == 0:
		return 0, io.ErrUnexpectedEOF
	}
	return n, nil
}

// padding takes the zeros after an archive's end mark. Anything else is a second archive, or the rest of one with a gap in it.
type padding struct{}

func (padding) Write(p []byte) (int, error) {
	for i, b := range p {
		if b != 0 {
			return i, fmt.Errorf("data follows the end of the archive: it is damaged, or several archives in one file: %w", errdefs.ErrInvalidArgument)
		}
	}
	return len(p), nil
}
