package record

import (
	"errors"
	"os"
	"path/filepath"
)

// stopMark in the mode of a record's file stands for State.StoppedByUser. A full disk still takes a change of mode. The mark ends with the
// next write of the record, which replaces the file.
const stopMark = os.ModeSticky

// MarkStopped stores that a container was stopped, and needs no free space for that.
func MarkStopped(dir string) error {
	f, err := os.Open(filepath.Join(dir, FileName))
	if err != nil {
		return err
	}
	return errors.Join(f.Chmod(0o600|stopMark), f.Sync(), f.Close())
}

func hasStopMark(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, FileName))
	return err == nil && info.Mode()&stopMark != 0
}
