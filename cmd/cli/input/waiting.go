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
