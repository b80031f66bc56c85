package backups

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// directory is a destination.Folder on nodes. They may share it, or have one each: a file is written to one, and looked for on all.
type directory struct {
	b     *Backups
	path  string
	nodes []string
	avoid string // the node of the data, which takes a file only if no other can
}

func (d *directory) Path(name string) string { return path.Join(d.path, name) }

func (d *directory) file(name string) *backuppb.File {
	return &backuppb.File{Directory: d.path, Name: name}
}

// listings returns what each node has that can be asked. It fails if none can.
func (d *directory) listings(ctx context.Context, prefix string) (map[string][]*backuppb.File, error) {
	byNode := map[string][]*backuppb.File{}
	var errs []error
	for _, id := range d.nodes {
		errs = append(errs, d.b.nodes.Call(ctx, id, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			answer, err := c.ListFiles(ctx, d.file(prefix), maxListing)
			if err == nil {
				byNode[id] = answer.Files
			}
			return err
		}))
	}
	if len(byNode) == 0 {
		return nil, d.explainFailure(errors.Join(errs...))
	}
	return byNode, nil
}

// explainFailure adds the fix if a node of the directory was removed. That error must not be of the kind
// "unavailable", which is retried as if the leader had changed, and then reported as a missing leader.
func (d *directory) explainFailure(cause error) error {
	var removed bool
	err := d.b.Store.View(func(tx store.ReadTx) {
		removed = slices.ContainsFunc(d.nodes, func(id string) bool { return tx.Node(id) == nil })
	})
	if err != nil || !removed {
		return cause
	}
	return errkind.Precondition(`%v: copy its directory %s to a node of the cluster, and set the target again with "skein backup target set --node NODE"`, cause, d.path)
}

func (d *directory) List(ctx context.Context, prefix string) (files []destination.File, _ error) {
	byNode, err := d.listings(ctx, prefix)
	seen := map[string]bool{}
	for _, id := range d.nodes {
		for _, f := range byNode[id] {
			if !seen[f.Name] {
				seen[f.Name] = true
				files = append(files, destination.File{Name: f.Name, Size: f.Size})
			}
		}
	}
	return files, err
}

func (d *directory) Save(ctx context.Context, name string, content io.Reader) (size int64, _ error) {
	byNode, err := d.listings(ctx, name)
	if err != nil {
		return 0, err
	}
	able := slices.DeleteFunc(slices.Clone(d.nodes), func(id string) bool { _, answers := byNode[id]; return !answers })
	if len(able) > 1 && able[0] == d.avoid {
		able = able[1:]
	}
	err = d.b.nodes.Call(ctx, able[0], func(ctx context.Context, c backuppb.NodeBackupsClient) error {
		stream, err := c.PutFile(ctx)
		if err != nil {
			return err
		}
		_, err = upload(stream, func() error {
			if err := stream.Send(&backuppb.Piece{File: d.file(name)}); err != nil {
				return err
			}
			return backuppb.Send(stream, func(w io.Writer) (err error) {
				size, err = io.Copy(w, content)
				return err
			})
		})
		return err
	})
	return size, err
}

// holders returns the nodes that have a file.
func (d *directory) holders(ctx context.Context, name string) ([]string, error) {
	byNode, err := d.listings(ctx, name)
	return slices.DeleteFunc(slices.Clone(d.nodes), func(id string) bool {
		return !slices.ContainsFunc(byNode[id], func(f *backuppb.File) bool { return f.Name == name })
	}), err
}

func (d *directory) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	holders, err := d.holders(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(holders) == 0 {
		return nil, errkind.NotFound("%s is on none of the target's reachable nodes: bring the others back", d.Path(name))
	}
	content, w := io.Pipe()
	go func() {
		w.CloseWithError(d.b.nodes.Call(ctx, holders[0], func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			stream, err := c.GetFile(ctx, d.file(name))
			if err == nil {
				_, err = io.Copy(w, backuppb.Content(stream))
			}
			return err
		}))
	}()
	return content, nil
}

func (d *directory) Remove(ctx context.Context, name string) error {
	holders, err := d.holders(ctx, name)
	for _, id := range holders {
		err = errors.Join(err, d.b.nodes.Call(ctx, id, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			_, err := c.RemoveFile(ctx, d.file(name))
			return err
		}))
	}
	return err
}
