package dockerapi

import (
	"archive/tar"
	"bufio"
	"bytes"
	"io"
)

// Where a tar header has its type and its format's name.
const tarTypeOffset, tarMagicOffset, tarMagic = 156, 257, "ustar"

// withPlainHeader puts an entry for the root before a tar that begins with an extended header, as those of Python do. BuildKit takes a
// build context for a Dockerfile unless its first 1,024 bytes hold the whole header of an entry.
func withPlainHeader(context io.Reader) io.Reader {
	in := bufio.NewReader(context)
	head, _ := in.Peek(tarMagicOffset + len(tarMagic)) // the next read repeats an error
	if len(head) < tarMagicOffset || string(head[tarMagicOffset:]) != tarMagic {
		return in
	}
	switch head[tarTypeOffset] {
	case tar.TypeXHeader, tar.TypeGNULongName, tar.TypeGNULongLink:
		var root bytes.Buffer
		_ = tar.NewWriter(&root).WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "./", Mode: 0o755}) // a valid header, to memory
		return io.MultiReader(&root, in)
	}
	return in
}
