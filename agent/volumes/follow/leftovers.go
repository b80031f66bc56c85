package follow

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/agent/volumes"
)

// Users returns the origin of a running container that has a directory mounted.
type Users func(dir string) (_ Origin, isMounted bool)

// HasLeftovers reports whether Settle may have work. It reads no file.
func (v Volume) HasLeftovers() bool {
	return exists(v.path(partialDir)) || exists(v.path(updateDir)) || exists(v.path(formerDir))
}

// Directories returns all that containers may have mounted as the volume.
func (v Volume) Directories() []string {
	former, _ := v.formerEntries(cachePrefix, filesPrefix) // Settle reports the error.
	return append(former, v.data())
}

// Settle disposes of the files that have made way for an image's, as far as no container has them. It returns the spares that it has made.
// FinishUpdate comes first.
func (v Volume) Settle(users Users) (spares []string, _ error) {
	if err := os.RemoveAll(v.path(partialDir)); err != nil {
		return nil, err
	}

	ofUpdate, updateErr := v.settleUpdate()
	ofTasks, tasksErr := v.settleFormer(users)
	return append(ofUpdate, ofTasks...), errors.Join(updateErr, tasksErr)
}

func (v Volume) settleUpdate() (spares []string, _ error) {
	if !exists(v.path(updateDir)) || exists(v.path(updateDir, originFile)) {
		return nil, nil
	}
	p, err := readRecord[plan](v.path(updateDir, planFile))
	if err != nil {
		return nil, err
	}

	dirs := []string{v.path(updateDir, newFiles), v.path(updateDir, removedFiles)}
	spares, err = v.disposeOf(dirs, []manifest{p.Old, p.Image})
	if err != nil {
		return spares, err
	}
	return spares, v.discard(v.path(updateDir))
}

func (v Volume) settleFormer(users Users) (spares []string, _ error) {
	dirs, err := v.formerEntries(cachePrefix, filesPrefix)
	if err != nil || !exists(v.path(formerDir)) {
		return nil, err
	}
	known, err := v.knownManifests()
	if err != nil {
		return nil, err
	}

	// A start-first update has failed, and the old task goes on. What it writes from now on must be in the volume.
	if _, isInUse := users(v.data()); !isInUse {
		for _, dir := range dirs {
			if origin, isMounted := users(dir); isMounted {
				if err := v.takeBack(dir, origin, known); err != nil {
					return nil, err
				}
				break
			}
		}
	}

	unused := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		_, isMounted := users(dir)
		return isMounted
	})
	spares, err = v.disposeOf(unused, known)
	if err != nil || len(unused) < len(dirs) {
		return spares, err
	}
	return spares, v.discard(v.path(formerDir))
}

func (v Volume) formerEntries(prefixes ...string) (paths []string, _ error) {
	entries, err := os.ReadDir(v.path(formerDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, entry := range entries {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(entry.Name(), prefix) }) {
			paths = append(paths, v.path(formerDir, entry.Name()))
		}
	}
	return paths, err
}

// knownManifests passes over one that is damaged. Its files then count as written, and are kept.
func (v Volume) knownManifests() (known []manifest, _ error) {
	files, err := v.formerEntries(manifestPrefix)
	for _, file := range files {
		if m, err := readRecord[manifest](file); err == nil {
			known = append(known, m)
		}
	}
	return known, err
}

// disposeOf deletes directories that no container has, without what was written there.
func (v Volume) disposeOf(dirs []string, known []manifest) (spares []string, _ error) {
	for _, dir := range dirs {
		afterStep()
		if !exists(dir) {
			continue
		}

		isSaved := isCache(dir)
		var err error
		if !isSaved {
			if isSaved, err = v.saveWrites(dir, known); err != nil {
				return spares, err
			}
		}

		if isSaved {
			err = v.discard(dir)
		} else {
			var spare string
			if spare, err = v.Store.KeepAsSpare(v.Name, dir); err == nil {
				spares = append(spares, spare)
			}
		}
		if err != nil {
			return spares, err
		}
	}
	return spares, nil
}

// discard deletes a directory so that no crash leaves a part of it under its name.
func (v Volume) discard(dir string) error {
	if err := os.Rename(dir, v.path(partialDir)); err != nil {
		return err
	}
	afterStep()
	return os.RemoveAll(v.path(partialDir))
}

// saveWrites moves the written files of a directory into the volume. It moves none if the name of one is taken there.
func (v Volume) saveWrites(dir string, known []manifest) (isSaved bool, _ error) {
	written, err := v.writtenFiles(dir, known)
	if err != nil || len(written) == 0 {
		return err == nil, err
	}
	if slices.ContainsFunc(written, v.isTaken) {
		return false, nil
	}

	v.Writes.MarkWritten(v.data())
	for _, name := range written {
		afterStep()
		if err := v.moveIn(dir, name); err != nil {
			return false, err
		}
	}
	if err := volumes.SyncFilesystem(v.data()); err != nil {
		return false, err
	}

	// A running task may have taken a name meanwhile.
	written, err = v.writtenFiles(dir, known)
	return len(written) == 0, err
}

// writtenFiles returns all but the directories that no image has brought.
func (v Volume) writtenFiles(dir string, known []manifest) (names []string, _ error) {
	err := walkTree(dir, func(name string, at place, st unix.Stat_t) error {
		if st.Mode&unix.S_IFMT == unix.S_IFDIR || v.isMountPoint(name, st) {
			return nil
		}
		if !slices.ContainsFunc(known, func(m manifest) bool { return m.has(name, at, st) }) {
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// isTaken is also true if a file or a link is in the place of a directory above the name.
func (v Volume) isTaken(name string) bool {
	at, err := placeIn(v.data(), name)
	if err == nil {
		defer at.close()
		_, err = at.stat()
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// moveIn moves the topmost directory above a file that the volume lacks, so that it keeps its owner. If there is none, it moves the file.
func (v Volume) moveIn(dir, name string) error {
	prefix := ""
	for part := range strings.SplitSeq(name, "/") {
		prefix = path.Join(prefix, part)
		if err := atBoth(dir, v.data(), prefix, place.moveTo); !isRearranged(err) {
			return err
		}
	}
	return nil
}
