package input

import (
	"io"
	"os"
)

// IsWaiting reports whether a file, pipe or socket has unread bytes. It reads none, and does not block. Terminals and other devices never count.
func IsWaiting(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}

	if info.Mode().IsRegular() {
		offset, err := f.Seek(0, io.SeekCurrent)
		return err == nil && offset < info.Size()
	}
	return info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 && pipeHasBytes(f)
}

// IsUntouchedFile reports whether f is a regular file with content, of which nobody has read a byte. A shell that runs a script or a
// loop from a file has read a line of it before it starts a command.
func IsUntouchedFile(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}

	offset, err := f.Seek(0, io.SeekCurrent)
	return err == nil && offset == 0
}
