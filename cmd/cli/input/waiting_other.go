//go:build !linux && !windows

package input

import "os"

// On macOS and the BSDs, the size of a pipe is the number of its unread bytes.
func pipeHasBytes(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Size() > 0
}
