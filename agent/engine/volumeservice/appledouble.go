package volumeservice

import (
	"io"
	"os"
	"path"
)

// The tar of macOS stores the extended attributes of NAME in an AppleDouble file ._NAME beside it.
const (
	appleDoublePrefix = "._"
	appleDoubleMagic  = "\x00\x05\x16\x07"
)

// isAppleDoubleOf reports whether a file holds the attributes of a directory. The name alone could be that of an app's data.
func isAppleDoubleOf(root *os.Root, file, dir string) bool {
	if file != path.Join(path.Dir(dir), appleDoublePrefix+path.Base(dir)) {
		return false
	}

	f, err := root.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()

	magic := make([]byte, len(appleDoubleMagic))
	_, err = io.ReadFull(f, magic)
	return err == nil && string(magic) == appleDoubleMagic
}
