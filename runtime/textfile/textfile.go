// Package textfile turns a user's file into text, however an editor has saved it. It imports nothing of Skein, so that every part may use it.
package textfile

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxBytes ends the reading of an endless input, such as /dev/zero.
const maxBytes = 64 << 20

// Decode drops a byte order mark, and turns what it marks as UTF-16 into UTF-8. All other bytes stay, also line ends and invalid UTF-8:
// they may be part of a password, and a changed value would restart tasks.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // It fails for no input: broken UTF-16 becomes U+FFFD.
	return text
}

// Read reads and decodes the input that the user calls name.
func Read(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, maxBytes>>20)
	}
	return Decode(data), nil
}

// ReadFile reads and decodes the file at a path.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(path, f)
}
