// Package diskfault tells the errors of a full or failed disk from all others. It imports nothing of Skein.
package diskfault

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Failed reports whether an error says that a file system has shut down, is corrupt, or has become read-only.
func Failed(err error) bool {
	return errors.Is(err, unix.EIO) || errors.Is(err, unix.EROFS) || errors.Is(err, unix.EUCLEAN)
}

// Unwritable reports whether an error says that a disk is full or has failed.
func Unwritable(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || Failed(err)
}
