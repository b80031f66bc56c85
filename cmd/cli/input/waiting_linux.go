package input

import (
	"os"

	"golang.org/x/sys/unix"
)

func pipeHasBytes(f *os.File) bool {
	count, err := unix.IoctlGetUint32(int(f.Fd()), unix.TIOCINQ) // Linux's other name for FIONREAD
	return err == nil && count > 0
}
