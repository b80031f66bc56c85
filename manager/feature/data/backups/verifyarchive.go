package backups

import (
	"archive/tar"
	"context"
	"io"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
)

// A verification has no network, so a service that needs another one would fail on the best backup. Its archives are only read.

// runningDependencies returns the services that a job's service depends on, also through others. Setup steps do not count: they have ended
// when the service starts, and what they did is in the backup.
func runningDependencies(tx store.ReadTx, j *job) []string {
	all := dependson.Of(tx, j.stack()).All(j.service.Name)
	return slices.DeleteFunc(all, func(name string) bool {
		svc := tx.ServiceByName(name)
		return svc == nil || svc.Job() || hasCompleted(tx, svc)
	})
}

// hasCompleted recognizes a setup step that is no job, such as one with restart: "no".
func hasCompleted(tx store.ReadTx, svc *store.Service) bool {
	completed := false
	for _, t := range tx.TasksByService(svc.Id) {
		if !t.State.Terminal() {
			return false
		}
		completed = completed || t.State == api.TaskComplete
	}
	return completed
}

// lastStart reports whether the service has run on the last verified backup, and under which of its revisions that backup was made.
func lastStart(newestFirst history.History) (revision uint64, hasStarted bool) {
	for _, p := range newestFirst {
		if p.Verified != "" {
			return p.Revision, p.Verified != volume.ProofOpened
		}
	}
	return 0, false
}

// readArchives fails if an archive of a backup is damaged, or if they are all empty.
func (s openTarget) readArchives(ctx context.Context, point volume.Point, key string) error {
	hasData := false
	readToEnd := func(plain io.Reader) error {
		archive := tar.NewReader(plain)
		for {
			header, err := archive.Next()
			if err == io.EOF {
				// The last checksums come after the end of the tar archive.
				return copyFrom(plain)(io.Discard)
			}
			if err != nil {
				return err
			}
			hasData = hasData || header.Size > 0
		}
	}

	for _, m := range point.Members {
		if err := s.readTar(ctx, nameOf(m), key, readToEnd); err != nil {
			return err
		}
	}
	if !hasData {
		return errkind.Precondition("it is empty: check that the volume is mounted where the app keeps its data")
	}
	return nil
}

// readTar passes the backup of a volume to read, as a plain tar archive.
func (s openTarget) readTar(ctx context.Context, name backup.Name, key string, read func(io.Reader) error) error {
	if s.restic == nil {
		return s.get(ctx, name, key, func(archive io.Reader) error { return decompress(archive, read) })
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	plain, dumped := io.Pipe()
	defer plain.Close()
	go func() { dumped.CloseWithError(s.restic.Dump(ctx, name.String(), "", dumped)) }()
	return read(plain)
}
