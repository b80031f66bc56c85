package backups

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"skein/agent/engine/volumeservice"
	"skein/agent/volumes"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/runtime/errkind"
	"skein/runtime/layer"
)

// addEmptyVolumes gives a sandbox the volumes on which its service sets itself up.
func (s *Server) addEmptyVolumes(ctx context.Context, box *sandbox, wanted []*backuppb.RestoredVolume) error {
	var list []volumeservice.Restoring
	for _, v := range wanted {
		livePath := v.Name
		if !filepath.IsAbs(v.Name) {
			livePath = s.Volumes.Store().Path(v.Name)
		}
		live, err := os.Stat(livePath)
		if err == nil && !live.IsDir() { // A bound file or socket is no volume.
			continue
		}
		// A new volume gets the image's files and a folder does not, but only the image knows the owner of a folder that is lost.
		box.fromImage[v.Name] = !filepath.IsAbs(v.Name) || live == nil
		unpack := func(dir string) error { return makeDirLike(volumes.DataIn(dir), live) }
		list = append(list, volumeservice.Restoring{Volume: box.addVolume(v.Name), Unpack: unpack})
	}
	return s.Volumes.Restore(ctx, list...)
}

// makeDirLike makes a directory with the owner and mode of another, which may be nil. A service that is not root could not write to it otherwise.
func makeDirLike(dir string, model fs.FileInfo) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if model == nil {
		return os.Chmod(dir, 0o755)
	}
	owner := model.Sys().(*syscall.Stat_t)
	return errors.Join(os.Chown(dir, int(owner.Uid), int(owner.Gid)), os.Chmod(dir, model.Mode()))
}

// volumesToKeep returns the volumes that must be switched in together, or refuses if one of them may not be.
func (s *Server) volumesToKeep(box *sandbox, wanted []*backuppb.RestoredVolume) (keep []*backuppb.RestoredVolume, _ error) {
	var unmatched []string
	for i, v := range wanted {
		isDumped := i == 0
		written, err := s.isWritten(box, v.Name)
		switch {
		case err != nil:
			return nil, err
		case v.KeepAs != "" && (isDumped || written):
			keep = append(keep, v)
		case written && !isDumped:
			unmatched = append(unmatched, v.Name)
		}
	}
	if len(unmatched) > 0 {
		return nil, errkind.Conflict("the service also writes to %s when it loads the dump. If that is part of the database, such as its WAL, add --together to replace it too, "+
			"which works for local volumes and project folders. If it is not, add --only", strings.Join(unmatched, ", "))
	}
	return keep, nil
}

// fileTimeLag covers file systems whose times are coarser than the clock.
const fileTimeLag = time.Second

// isWritten reports whether the service has written a file in one of its scratch volumes. The files of its image keep their older times.
func (s *Server) isWritten(box *sandbox, name string) (written bool, _ error) {
	if box.scratch[name] == "" {
		return false, nil
	}
	err := filepath.WalkDir(s.Volumes.Store().Path(box.scratch[name]), func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().After(box.created.Add(-fileTimeLag)) {
			written = true
			return fs.SkipAll
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) { // The running service has removed a file.
		return true, nil
	}
	return written, err
}

// keepLoaded makes lasting volumes of the scratch ones of a stopped service, and returns the names of those that they stand for.
func (s *Server) keepLoaded(ctx context.Context, box *sandbox, wanted []*backuppb.RestoredVolume) (kept []string, _ error) {
	keep, err := s.volumesToKeep(box, wanted)
	if err != nil || len(keep) == 0 {
		return nil, err
	}
	var list []volumeservice.Restoring
	var total int64
	for _, v := range keep {
		if box.scratch[v.Name] == "" {
			return nil, errkind.Conflict("%s is no directory: move it away, and try again", v.Name)
		}
		data := s.Volumes.Store().Path(box.scratch[v.Name])
		size, err := unpackedSize(data)
		if err != nil {
			return nil, err
		}
		total += size
		kept = append(kept, v.Name)
		list = append(list, volumeservice.Restoring{
			Volume: volumes.Volume{Name: v.KeepAs},
			Unpack: func(dir string) error { return s.moveData(ctx, data, dir) },
		})
	}
	if total == 0 {
		return nil, errkind.Precondition("volume %s is still empty after the load: check that it is mounted where the app keeps its data", wanted[0].Name)
	}
	return kept, s.Volumes.Restore(ctx, list...) // This syncs the files.
}

// moveData puts the data directory of a volume into dir. It is copied if dir is on another disk, or has a size limit of its own.
func (s *Server) moveData(ctx context.Context, data, dir string) error {
	err := os.Rename(data, volumes.DataIn(dir))
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	archive, w := io.Pipe()
	defer archive.Close()
	go func() { w.CloseWithError(layer.PackFiles(ctx, w, data, backup.DataDir)) }()
	return s.Volumes.Extract(ctx, dir, archive)
}
