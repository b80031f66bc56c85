package backups

import (
	"archive/tar"
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// restore goes on after a failure: what can be brought back is.
func (b *Backups) restore(ctx context.Context, _ feature.Request, r backup.Restore) (outcomes []backup.Outcome, err error) {
	if r.As != "" && len(r.Volumes) != 1 || r.Check != nil {
		return nil, errkind.Invalid("another name is for one volume, and a check for verify")
	}
	list, err := b.selected(r.Selection, false)
	if err == nil && r.All {
		outcomes, err = b.restoreImages(ctx, r.Selection)
	}
	if err != nil {
		return nil, err
	}
	for _, j := range slices.DeleteFunc(list, (*job).isState) {
		done, err := b.restoreJob(ctx, j, r)
		outcomes = append(outcomes, outcome(j.volumes(), done, err))
	}
	return outcomes, nil
}

func (b *Backups) restoreJob(ctx context.Context, j *job, r backup.Restore) (string, error) {
	to, adoptions, err := b.destination(j, r)
	if err != nil {
		return "", err
	}
	c, err := b.chooseFiles(ctx, j, r.Selection)
	if err != nil {
		return "", err
	}
	req := &backuppb.RestoreRequest{Replace: r.As == ""}
	for _, name := range j.volumes() {
		v := &backuppb.RestoredVolume{Name: name, Stack: j.stack()}
		if r.As != "" {
			v = &backuppb.RestoredVolume{Name: r.As}
		}
		req.Volumes = append(req.Volumes, v)
	}
	answer, err := b.send(ctx, to.NodeID, c, req, r.Key)
	if err != nil {
		return "", err
	}
	done := fmt.Sprintf("restored on node %s from %s", to.Node, c)
	if r.As != "" {
		done += ", as " + r.As
	}
	if len(answer.Aside) > 0 {
		done += "; the former data is kept as " + strings.Join(answer.Aside, ", ")
	}
	adopted, err := b.Adopt(context.WithoutCancel(ctx), adoptions...)
	if err != nil {
		return "", fmt.Errorf(`%s, but its services do not know: %w: run "skein volume adopt VOLUME %s"`, done, err, to.Node)
	}
	if len(adopted) > 0 && len(adopted[0].Kept) > 0 {
		done += "; the copy on " + strings.Join(adopted[0].Kept, ", ") + " is kept as a spare"
	}
	return done, nil
}

func (b *Backups) chooseFiles(ctx context.Context, j *job, sel backup.Selection) (chosen, error) {
	c, err := b.choose(ctx, j, sel)
	if err == nil && c.backups[0].Kind == backup.Dump {
		err = errkind.Invalid(`its backup is a dump, which only its program reads: pass it what "skein backup get %s" prints`, j.Volume)
	}
	return c, err
}

// RestoreFor makes the new volume r.As for another stack, and says how. The cluster knows the volume when it returns.
func (b *Backups) RestoreFor(ctx context.Context, stack string, r backup.Restore) (string, error) {
	list, err := b.selected(r.Selection, false)
	if err != nil {
		return "", err
	}
	to, _, err := b.destination(list[0], r)
	if err != nil {
		return "", err
	}
	c, err := b.chooseFiles(ctx, list[0], r.Selection)
	if err != nil {
		return "", err
	}
	if _, err := b.send(ctx, to.NodeID, c, &backuppb.RestoreRequest{Volumes: []*backuppb.RestoredVolume{{Name: r.As, Stack: stack}}}, r.Key); err != nil {
		return "", err
	}
	_, err = b.Adopt(context.WithoutCancel(ctx), volume.Request{Name: r.As, Node: to.NodeID})
	return fmt.Sprintf("restored on node %s from %s", to.Node, c), err
}

// destination returns the node that gets a job's volumes, and what makes them the services' data afterwards.
func (b *Backups) destination(j *job, r backup.Restore) (to volume.Outcome, adoptions []volume.Request, err error) {
	undecodable := b.Store.View(func(tx store.ReadTx) {
		c := volumes.Open(tx, placement.Fits)
		if slices.ContainsFunc(targets.List(tx, ""), func(t store.Document[target]) bool { return t.Value.held(tx) }) {
			r.Node = cmp.Or(r.Node, b.NodeID) // the nodes that a restored state knows are gone, or in a drill the original's
		}
		if r.As != "" {
			if len(c.Copies(r.As)) > 0 {
				err = errkind.Conflict("there is a volume %.200s already: choose another name", r.As)
				return
			}
			to, err = c.Target(volume.Request{Name: r.As, Node: r.Node, Near: b.NodeID}, false)
			return
		}
		for _, name := range j.volumes() {
			req := volume.Request{Name: name, Node: cmp.Or(to.NodeID, r.Node), Near: b.NodeID, Force: true}
			if len(copies(c, name)) > 1 {
				req.From = r.From
				if r.From == "" {
					err = errkind.Invalid("volume %s has a copy on several nodes: restore each with --from NODE", name)
					return
				}
			}
			if to, err = c.Target(req, false); err != nil {
				return
			}
			if req.Node = to.NodeID; to.Replaces {
				adoptions = append(adoptions, req)
			}
		}
	})
	return to, adoptions, cmp.Or(undecodable, err)
}

// send has a node make volumes of backups.
func (b *Backups) send(ctx context.Context, node string, c chosen, req *backuppb.RestoreRequest, key string) (answer *backuppb.Restored, err error) {
	req.Repository = c.repository()
	for i, v := range req.Volumes {
		v.Snapshot = c.backups[i].File
	}
	err = b.nodes.Call(ctx, node, func(ctx context.Context, client backuppb.NodeBackupsClient) error {
		stream, err := client.Restore(ctx)
		if err != nil {
			return err
		}
		answer, err = upload(stream, func() error {
			err := stream.Send(&backuppb.Piece{Restore: req})
			for i := 0; i < len(c.backups) && err == nil && c.restic == nil; i++ {
				err = c.get(ctx, c.backups[i].Name, key, func(content io.Reader) error { return backuppb.Send(stream, copyFrom(content)) })
			}
			return err
		})
		return err
	})
	return answer, err
}

// Read writes the backup of a volume as a tar archive, one file of it, or a dump. Any manager can, also without a leader.
func (b *Backups) Read(ctx context.Context, r backup.Get, w io.Writer) error {
	if len(r.Volumes) != 1 {
		return errkind.Invalid("name one volume")
	}
	list, err := b.selected(r.Selection, false)
	if err != nil {
		return err
	}
	c, err := b.choose(ctx, list[0], r.Selection)
	if err != nil {
		return err
	}
	name, inside := c.backups[0].Name, path.Join(backup.DataDir, path.Clean("/"+r.Path))
	switch {
	case name.Kind == backup.Dump && r.Path != "":
		return errkind.Invalid("the backup of %s is a dump, and has no files", name.Subject)
	case name.Kind == backup.Dump:
		return c.get(ctx, name, r.Key, func(dump io.Reader) error { return copyFrom(dump)(w) })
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
			return errkind.NotFound("it has no file %.200q", shown(name))
		case err != nil:
			return err
		case path.Clean(h.Name) != name:
		case h.Typeflag == tar.TypeReg:
			return copyFrom(archive)(w)
		case h.Linkname != "":
			return errkind.Invalid("%.200q is a link to %.200q: ask for that", shown(name), shown(h.Linkname))
		default:
			return errkind.Invalid("%.200q is no regular file: leave the path out, and unpack the archive", shown(name))
		}
	}
}
