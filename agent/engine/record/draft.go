package record

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// DraftName is the name of a record that was not synced. It counts only if it is whole and the directory has no other record.
const DraftName = "draft.json"

// WriteDraft replaces the draft in a container's directory. It survives the end of the process, but perhaps not a power loss.
func WriteDraft(dir string, content []byte) error {
	path, next := filepath.Join(dir, DraftName), filepath.Join(dir, "."+DraftName)
	err := os.WriteFile(next, content, 0o600)
	// Before a rename over another file, ext4 sends the content to the disk. It does not before an exchange.
	if err == nil && unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE) != nil {
		return os.Rename(next, path)
	}
	_ = os.Remove(next) // or with the directory
	return err
}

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
