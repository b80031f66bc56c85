package follow

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"skein/agent/volumes"
	"skein/runtime/atomicfile"
)

// These are in updateDir, beside the next originFile and manifestFile.
const (
	planFile     = "plan.json"
	newFiles     = "files"   // the image's, and in the end those that they have replaced
	removedFiles = "removed" // those of the release before the former one
)

// plan is the journal of an update.
type plan struct {
	Old, Image, Next manifest
}

// Update gives a named volume the files of the directory src of an image, one by one. Containers may have the volume meanwhile.
// After an error the volume is unchanged, or FinishUpdate does the rest.
func (v Volume) Update(origin Origin, src *os.File) error {
	// The first comparison spares a database the copy of its image's files.
	if _, err := v.provenFiles(); err != nil {
		return err
	}
	if err := v.commitUpdate(origin, src); err != nil {
		return errors.Join(err, os.RemoveAll(v.path(partialDir)))
	}
	return v.FinishUpdate()
}

// provenFiles returns what the volume has, if that is only what the node has copied. Otherwise the volume stays as it is for good.
func (v Volume) provenFiles() (manifest, error) {
	files, err := readRecord[manifest](v.path(manifestFile))
	var mountPoints manifest
	if err == nil {
		mountPoints, err = v.compare(v.data(), files)
	}
	if err != nil {
		return nil, errors.Join(ErrStays, err, v.Forget())
	}

	for name, e := range mountPoints {
		e.Former = true // It goes as soon as nothing is mounted there.
		files[name] = e
	}
	return files, nil
}

// commitUpdate writes all that takes room on the disk, before the volume changes.
func (v Volume) commitUpdate(origin Origin, src *os.File) error {
	staged, err := v.stage(src)
	if err != nil {
		return err
	}

	var p plan
	if p.Image, err = manifestAt(staged); err != nil {
		return err
	}
	if p.Old, err = v.provenFiles(); err != nil {
		return err
	}
	p.Next = planUpdate(p.Old, p.Image, v.Pinned)

	err = errors.Join(
		writeRecord(v.path(partialDir, planFile), p),
		writeRecord(v.path(partialDir, manifestFile), p.Next),
		writeRecord(v.path(partialDir, originFile), origin),
	)
	if err != nil {
		return err
	}
	afterStep()

	if err := os.Rename(v.path(partialDir), v.path(updateDir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(v.path())
}

// FinishUpdate carries out an update that is committed, if there is one. Settle deletes the files that have made way.
func (v Volume) FinishUpdate() error {
	if !exists(v.path(updateDir, originFile)) {
		return nil
	}
	p, err := readRecord[plan](v.path(updateDir, planFile))
	if err != nil {
		return err
	}

	if err := v.apply(p); err != nil {
		return err
	}
	if err := volumes.SyncFilesystem(v.data()); err != nil {
		return err
	}

	// The origin comes last, since its absence says that the update is done.
	for _, name := range []string{manifestFile, originFile} {
		afterStep()
		if !exists(v.path(updateDir, name)) {
			continue
		}
		if err := os.Rename(v.path(updateDir, name), v.path(name)); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(v.path()); err != nil {
			return err
		}
	}
	return nil
}

// apply adds before it replaces, so that no page names a script that is not there yet. It passes over what a container has changed since
// the comparison. The volume then differs from its manifest, and this update is its last.
func (v Volume) apply(p plan) error {
	var added, replaced, removed []string
	for _, name := range sortedNames(p.Next) {
		if old, isThere := p.Old[name]; !isThere {
			added = append(added, name)
		} else if needsReplacing(old, p.Next[name]) {
			replaced = append(replaced, name)
		}
	}
	for _, name := range slices.Backward(sortedNames(p.Old)) {
		if _, stays := p.Next[name]; !stays {
			removed = append(removed, name)
		}
	}

	phases := []struct {
		names []string
		do    func(p plan, name string) error
	}{{added, v.addFile}, {replaced, v.replaceFile}, {removed, v.removeFile}}
	for _, phase := range phases {
		for _, name := range phase.names {
			afterStep()
			if err := phase.do(p, name); err != nil && !isRearranged(err) {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// addFile moves a new directory as a whole.
func (v Volume) addFile(_ plan, name string) error {
	return atBoth(v.path(updateDir, newFiles), v.data(), name, place.moveTo)
}

func (v Volume) replaceFile(p plan, name string) error {
	return atBoth(v.path(updateDir, newFiles), v.data(), name, func(staged, live place) error {
		found, err := describe(staged)
		if err != nil && !errors.Is(err, errOpenForWriting) {
			return err
		}
		wasExchanged := err != nil || found != p.Next[name] // before a crash
		if wasExchanged || !p.Old.hasAll(name, live) {
			return nil
		}

		afterStep()
		if err := staged.exchangeWith(live); err != nil {
			return err
		}
		afterStep()

		// Only now can no container open it any more. One that has just done so gets its file back.
		if !p.Old.hasAll(name, staged) {
			return staged.exchangeWith(live)
		}
		return nil
	})
}

// removeFile only moves a file out. Settle brings it back if it was written at the last moment.
func (v Volume) removeFile(p plan, name string) error {
	live, err := placeIn(v.data(), name)
	if err != nil {
		return err
	}
	defer live.close()

	if p.Old[name].isDir() {
		return unix.Unlinkat(live.fd(), live.base, unix.AT_REMOVEDIR)
	}
	if !p.Old.hasAll(name, live) {
		return nil
	}

	// That tree has nothing but these directories, and files that were moved into them.
	removed := v.path(updateDir, removedFiles)
	if err := os.MkdirAll(filepath.Join(removed, path.Dir(name)), 0o755); err != nil {
		return err
	}
	afterStep()
	return atBoth(v.data(), removed, name, place.moveTo)
}
