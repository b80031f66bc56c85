package backups

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"skein/agent/volumes/snapshot"
	"skein/manager/api"
	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/runtime/errkind"
)

// marker is in each directory that is a target. Without it the directory may be the mount point of a disk that is not mounted.
const marker = ".skein-target"

func directory(f *backuppb.File) (destination.Directory, error) {
	if !filepath.IsAbs(f.GetDirectory()) || strings.Contains(f.Name, "/") || strings.HasPrefix(f.Name, ".") {
		return "", errkind.Invalid("invalid file %.200q in %.200q", f.GetName(), f.GetDirectory())
	}
	if _, err := os.Stat(filepath.Join(f.Directory, marker)); err != nil {
		return "", errkind.Precondition("directory %s is not the target: mount its disk, or set the target again (%v)", f.Directory, err)
	}
	return destination.Directory(f.Directory), nil
}

// MarkDirectory implements backuppb.NodeBackupsServer.
func (s *Server) MarkDirectory(ctx context.Context, f *backuppb.File) (*backuppb.Done, error) {
	if st, err := os.Stat(f.Directory); err != nil || !st.IsDir() || !filepath.IsAbs(f.Directory) {
		return nil, api.ToGRPC(errkind.Invalid("there is no directory %.200q: make it, or mount its disk", f.Directory))
	}
	_, err := destination.Directory(f.Directory).Save(ctx, marker, strings.NewReader("Skein keeps backups here.\n"))
	return &backuppb.Done{}, api.ToGRPC(err)
}

// PutFile implements backuppb.NodeBackupsServer.
func (s *Server) PutFile(from upload) error {
	first, err := from.Recv()
	if err != nil {
		return err
	}
	dir, err := directory(first.File)
	if err == nil {
		_, err = dir.Save(from.Context(), first.File.Name, io.TeeReader(backuppb.Content(from), snapshot.RoomGuard(string(dir), s.Reserve)))
	}
	if err != nil {
		return api.ToGRPC(err)
	}
	return from.SendAndClose(&backuppb.Done{})
}

// GetFile implements backuppb.NodeBackupsServer.
func (s *Server) GetFile(f *backuppb.File, to pieces) error {
	return api.ToGRPC(backuppb.Send(to, func(w io.Writer) error {
		dir, err := directory(f)
		if err != nil {
			return err
		}
		content, err := dir.Open(to.Context(), f.Name)
		if err != nil {
			return err
		}
		defer content.Close()
		_, err = io.Copy(w, content)
		return err
	}))
}

// ListFiles implements backuppb.NodeBackupsServer.
func (s *Server) ListFiles(ctx context.Context, f *backuppb.File) (*backuppb.Files, error) {
	dir, err := directory(f)
	if err != nil {
		return nil, api.ToGRPC(err)
	}
	files, err := dir.List(ctx, f.Name)
	list := &backuppb.Files{}
	for _, file := range files {
		list.Files = append(list.Files, &backuppb.File{Name: file.Name, Size: file.Size})
	}
	return list, api.ToGRPC(err)
}

// FindOnSameDisk implements backuppb.NodeBackupsServer.
func (s *Server) FindOnSameDisk(_ context.Context, r *backuppb.SameDisk) (*backuppb.SameDisk, error) {
	answer := &backuppb.SameDisk{Directory: r.Directory}
	for _, name := range r.Volumes {
		if s.Volumes.SharesDisk(name, r.Directory) {
			answer.Volumes = append(answer.Volumes, name)
		}
	}
	return answer, nil
}

// RemoveFile implements backuppb.NodeBackupsServer. A file that is not there counts as removed.
func (s *Server) RemoveFile(ctx context.Context, f *backuppb.File) (*backuppb.Done, error) {
	dir, err := directory(f)
	if err == nil {
		err = dir.Remove(ctx, f.Name)
	}
	if os.IsNotExist(err) {
		err = nil
	}
	return &backuppb.Done{}, api.ToGRPC(err)
}
