package backups

import (
	"archive/tar"
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// Read writes the backup of a volume as a tar archive, one file of it, or a dump. Any manager can, also without a leader.
func (b *Backups) Read(ctx context.Context, r backup.Get, w io.Writer) error {
	if len(r.Volumes) != 1 {
		return errkind.Invalid("name one volume")
	}
	list, err := b.selectedJobs(r.Selection)
	if err != nil {
		return err
	}
	found, point, err := b.newestBackup(ctx, list[0], r.Volumes, r.Selection, false)
	if err != nil {
		return err
	}
	c := found.opened[point.Target]
	member := slices.IndexFunc(point.Members, func(m volume.Member) bool { return m.Name == r.Volumes[0] })
	name := nameOf(point.Members[member])
	inside := path.Join(backup.DataDir, path.Clean("/"+r.Path))
	switch {
	case name.Kind == backup.Dump && r.Path != "":
		return errkind.Invalid("the backup of %s is a dump, and has no files", name.Subject)
	case name.Kind == backup.Dump:
		return c.get(ctx, name, r.Key, func(dump io.Reader) error { return copyFrom(dump)(w) })
	case c.restic != nil && inside == backup.DataDir:
		// Restic leaves out the directory that it is asked for. The archive must begin with the data directory, which has the owner and the mode.
		return c.restic.Dump(ctx, name.String(), "", w)
	case c.restic != nil:
		return c.restic.Dump(ctx, name.String(), inside, w)
	}
	return c.get(ctx, name, r.Key, func(archive io.Reader) error {
		return decompress(archive, func(plain io.Reader) error {
			if inside == backup.DataDir {
				return copyFrom(plain)(w)
			}
			return copyFile(w, tar.NewReader(plain), inside)
		})
	})
}

func copyFile(w io.Writer, archive *tar.Reader, name string) error {
	shown := func(name string) string { return strings.TrimPrefix(name, backup.DataDir+"/") }
	for {
		h, err := archive.Next()
		switch {
		case err == io.EOF:
			return errkind.NotFound("the backup has no file %.200q", shown(name))
		case err != nil:
			return err
		case path.Clean(h.Name) != name:
		case h.Typeflag == tar.TypeReg:
			return copyFrom(archive)(w)
		case h.Linkname != "":
			return errkind.Invalid("%.200q is a link to %.200q: get that path instead", shown(name), shown(h.Linkname))
		default:
			return errkind.Invalid("%.200q is not a regular file: leave the path out, and unpack the archive", shown(name))
		}
	}
}
