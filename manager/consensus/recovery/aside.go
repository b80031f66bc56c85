package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"skein/manager/consensus/keyring"
	"skein/runtime/atomicfile"
)

// HasLog reports whether a state directory has a Raft log, in use or put aside.
func HasLog(stateDir string) bool { return len(logs(stateDir)) > 0 }

func logs(stateDir string) (dirs []string) {
	entries, _ := os.ReadDir(stateDir) // no directory, no log
	for _, e := range entries {
		kept, _ := filepath.Match(keptGlob, e.Name())
		if kept || e.Name() == logDir {
			dirs = append(dirs, filepath.Join(stateDir, e.Name()))
		}
	}
	return dirs
}

// PutLogAside keeps the log of a node that is a manager no more as raft.before-TIME. Each kept log gets a copy of the data keys, which
// the node is about to drop.
func PutLogAside(stateDir string, now time.Time) (path string, err error) {
	keys, err := os.ReadFile(keyring.Path(stateDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, dir := range logs(stateDir) {
		if keys != nil && !keyring.Exists(dir) {
			err = atomicfile.Write(keyring.Path(dir), keys)
			if err != nil {
				return "", err
			}
		}
	}
	return putAside(filepath.Join(stateDir, logDir), filepath.Join(stateDir, logDir), now)
}

// PutAside keeps the whole state directory of a manager that leaves as NAME.before-TIME. Moving it back undoes that.
func PutAside(stateDir string, now time.Time) (path string, err error) {
	return putAside(stateDir, filepath.Join(stateDir, logDir), now)
}

// putAside renames dir, which is or holds log. The path is empty if there is no such directory.
func putAside(dir, log string, now time.Time) (path string, err error) {
	_ = os.Remove(filepath.Join(log, "reserve")) // only room
	for n := now.Unix(); ; n++ {
		path = fmt.Sprintf("%s.before-%d", dir, n)
		err = os.Rename(dir, path)
		switch {
		case err == nil:
			return path, atomicfile.SyncDir(filepath.Dir(dir))
		case errors.Is(err, fs.ErrNotExist):
			return "", nil
		case !errors.Is(err, fs.ErrExist):
			return "", err
		}
	}
}

// Forget removes all logs of a manager whose group goes on without it: they hold the cluster's keys.
func Forget(stateDir string) (err error) {
	for _, dir := range append(logs(stateDir), filepath.Join(stateDir, newDir)) {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}
