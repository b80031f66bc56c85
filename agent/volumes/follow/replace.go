package follow

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"skein/runtime/atomicfile"
)

// The names in formerDir begin with these.
const (
	cachePrefix    = "cache-" // a directory that is deleted whatever it has
	filesPrefix    = "files-"
	manifestPrefix = "manifest-"
)

// Replace gives an unwritten anonymous volume a fresh copy of the directory src of an image. A cache gets one even if it is written.
// Containers that run with the volume keep their directory, until Settle finds it unused. After an error the volume has one of the two, whole.
func (v Volume) Replace(origin Origin, src *os.File, isCache bool) error {
	fresh, err := v.prepareDirectory(src, isCache)
	if err := errors.Join(err, os.RemoveAll(v.path(partialDir))); err != nil {
		return err
	}

	// It is read before the tracker compares, and so describes only what that finds unwritten.
	var old manifest
	if !isCache {
		if old, err = manifestAt(v.data()); err != nil {
			v.Writes.MarkWritten(v.data())
			return errors.Join(ErrStays, err)
		}
	}
	afterStep()

	return v.exchangeData(fresh, origin, func(isUnwritten bool) error {
		switch {
		case isCache:
			return nil
		case !isUnwritten:
			return ErrStays
		}
		return v.remember(old)
	})
}

// prepareDirectory makes a copy of src in formerDir. If it is never used, it goes like any directory there.
func (v Volume) prepareDirectory(src *os.File, isCache bool) (string, error) {
	staged, err := v.stage(src)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(v.path(formerDir), 0o700); err != nil {
		return "", err
	}

	prefix := cachePrefix
	if !isCache {
		prefix = filesPrefix
		files, err := manifestAt(staged)
		if err != nil {
			return "", err
		}
		if err := v.remember(files); err != nil {
			return "", err
		}
	}

	fresh := v.path(formerDir, prefix+rand.Text())
	return fresh, os.Rename(staged, fresh)
}

// remember stores the manifest of an image's files, by which Settle tells them from written ones.
func (v Volume) remember(files manifest) error {
	return writeRecord(v.path(formerDir, manifestPrefix+rand.Text()), files)
}

// takeBack makes a former directory the volume's data again.
func (v Volume) takeBack(dir string, origin Origin, known []manifest) error {
	return v.exchangeData(dir, origin, func(bool) error {
		if isCache(dir) {
			v.Writes.MarkWritten(v.data()) // Nobody has watched it, and it follows the image anyway.
			return nil
		}

		for _, files := range known {
			if _, err := v.compare(dir, files); err == nil {
				return nil
			}
		}
		v.Writes.MarkWritten(v.data())
		return nil
	})
}

func isCache(dir string) bool { return strings.HasPrefix(filepath.Base(dir), cachePrefix) }

// exchangeData exchanges the volume's data and another directory, unless approve fails.
func (v Volume) exchangeData(other string, origin Origin, approve func(isUnwritten bool) error) error {
	err := v.Writes.Replace(v.data(), other, func(isUnwritten bool) error {
		if err := approve(isUnwritten); err != nil {
			return err
		}

		// A crash leaves the origin unknown, which costs one more copy. A wrong one would hide a release.
		if err := errors.Join(v.Forget(), atomicfile.SyncDir(v.path())); err != nil {
			return err
		}
		afterStep()

		if err := exchange(other, v.data()); err != nil {
			return err
		}
		afterStep()
		return errors.Join(atomicfile.SyncDir(v.path()), atomicfile.SyncDir(v.path(formerDir)))
	})
	if err != nil {
		return err
	}

	afterStep()
	return v.SetOrigin(origin)
}
