package record

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DraftName is the name under which older daemons kept the record of a new container with --rm, without syncing it. They leave one when
// they crash. It counts only if it is whole and the directory has no other record.
const DraftName = "draft.json"

// HasDraft reports whether a container's directory has a draft.
func HasDraft(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, DraftName))
	return err == nil
}

// RemoveDraft deletes the draft. None is no error.
func RemoveDraft(dir string) error {
	if err := os.Remove(filepath.Join(dir, DraftName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func readDraft(dir string, decode func([]byte) error) bool {
	b, err := os.ReadFile(filepath.Join(dir, DraftName))
	return err == nil && decode(b) == nil
}
