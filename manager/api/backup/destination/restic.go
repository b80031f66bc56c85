package destination

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// ResticScheme stands before a repository as restic names it.
const ResticScheme = "restic:"

const (
	resticHost    = "skein" // of all snapshots that are ours. Each has its name as its only tag
	maxResticLine = 64 << 10
)

// Restic is a repository, reached through the program restic.
type Restic struct {
	Repository string
	// Env has RESTIC_PASSWORD and what the storage wants. Without it, they are in this process's environment.
	Env []string
	// Limit bounds uploads, in bytes a second.
	Limit int64
	// Dir is where this node keeps restic's cache and the record of its runs, for all repositories. A client has none.
	Dir string
}

// Prepare makes the repository unless it is there.
func (r *Restic) Prepare(ctx context.Context) error {
	unopened := r.run(ctx, call{args: []string{"cat", "config"}})
	if unopened != nil && r.run(ctx, call{args: []string{"init"}}) != nil { // init never overwrites
		return unopened
	}
	return nil
}

// Path is how a user names a snapshot.
func (r *Restic) Path(name string) string { return "the snapshot with the tag " + name }

// Save stores content as a snapshot of one file, and returns how many bytes the repository did not have yet.
func (r *Restic) Save(ctx context.Context, name string, content io.Reader) (int64, error) {
	return r.backup(ctx, name, call{args: []string{"--stdin", "--stdin-filename", name}, in: content})
}

// SaveTree is Save for the directory top in dir.
func (r *Restic) SaveTree(ctx context.Context, name, dir, top string) (int64, error) {
	return r.backup(ctx, name, call{args: []string{"--force", top}, dir: dir}) // --force: a write through mmap may leave the times as they are
}

func (r *Restic) backup(ctx context.Context, name string, c call) (int64, error) {
	said := &Tail{Limit: maxResticLine}
	c.args = append([]string{"backup", "--json", "--host", resticHost, "--tag", name}, c.args...)
	c.out = said
	c.lock = sharedLock
	c.cached = true
	err := r.runLocking(ctx, c)
	if exitCode(err) == exitIncomplete {
		return 0, errors.Join(err, r.Remove(ctx, name))
	}
	var summary struct {
		Added int64 `json:"data_added"`
	}
	last := []byte(said.String())
	_ = json.Unmarshal(last[bytes.LastIndexByte(last, '\n')+1:], &summary) // the size is only shown
	return summary.Added, err
}

// List lists the snapshots that are ours.
func (r *Restic) List(ctx context.Context, prefix string) (files []File, _ error) {
	ids, err := r.snapshots(ctx)
	for name := range ids {
		if strings.HasPrefix(name, prefix) {
			files = append(files, File{name, -1})
		}
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, err
}

// snapshots returns their ids by name.
func (r *Restic) snapshots(ctx context.Context) (map[string][]string, error) {
	var out bytes.Buffer
	if err := r.run(ctx, call{args: []string{"snapshots", "--json", "--host", resticHost}, out: &out, cached: true}); err != nil {
		return nil, err
	}
	var list []struct {
		ID   string
		Tags []string
	}
	if err := json.Unmarshal(out.Bytes(), &list); err != nil {
		return nil, fmt.Errorf("read restic's list of snapshots: %w", err)
	}
	ids := map[string][]string{}
	for _, s := range list {
		for _, tag := range s.Tags {
			ids[tag] = append(ids[tag], s.ID)
		}
	}
	return ids, nil
}

// Sizes returns how many bytes Save has stored under some names. Only restic 0.17 and later list that with the snapshots.
func (r *Restic) Sizes(ctx context.Context, names []string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for some := range slices.Chunk(names, 1000) {
		args := []string{"find", "--json", "--host", resticHost}
		for _, name := range some {
			args = append(args, "--tag", name)
		}

		var out bytes.Buffer
		if err := r.run(ctx, call{args: append(args, "*"), out: &out, cached: true}); err != nil {
			return nil, err
		}

		var snapshots []struct {
			Matches []struct {
				Path string
				Size int64
			}
		}
		if err := json.Unmarshal(out.Bytes(), &snapshots); err != nil {
			return nil, fmt.Errorf("read restic's list of files: %w", err)
		}
		for _, snapshot := range snapshots {
			for _, file := range snapshot.Matches {
				sizes[strings.TrimPrefix(file.Path, "/")] = file.Size
			}
		}
	}
	return sizes, nil
}

// latest are the arguments that choose the snapshot of a name.
func latest(verb, name string, more ...string) []string {
	return append([]string{verb, "--host", resticHost, "--tag", name, "latest"}, more...)
}

// Open reads what Save stored.
func (r *Restic) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	out, in := io.Pipe()
	go func() { in.CloseWithError(r.Dump(ctx, name, name, in)) }()
	return out, nil
}

// Dump writes a file of a snapshot, or a directory as a tar archive.
func (r *Restic) Dump(ctx context.Context, name, path string, w io.Writer) error {
	return r.run(ctx, call{args: latest("dump", name, "/"+path), out: w})
}

// RestoreTree puts what SaveTree stored into dir, which nothing else may use meanwhile. Sparse files stay sparse, but a restic before 0.15
// needs room for their full length until the restore has ended.
func (r *Restic) RestoreTree(ctx context.Context, name, dir string) error {
	args := latest("restore", name, "--target", dir)
	if installedRestic(ctx).atLeast(sparseRestic) {
		return r.run(ctx, call{args: append(args, "--sparse")})
	}
	if err := r.run(ctx, call{args: args}); err != nil {
		return err
	}
	return punchHoles(ctx, dir)
}

// Remove forgets a snapshot. Prune frees its space.
func (r *Restic) Remove(ctx context.Context, name string) error {
	return r.RemoveAll(ctx, []string{name})
}

// RemoveAll is Remove for many at the cost of one.
func (r *Restic) RemoveAll(ctx context.Context, names []string) error {
	known, err := r.snapshots(ctx)
	var ids []string
	for _, name := range names {
		ids = append(ids, known[name]...)
	}
	if err != nil || len(ids) == 0 {
		return err
	}
	for some := range slices.Chunk(ids, 1000) {
		if err := r.runLocking(ctx, call{args: append([]string{"forget"}, some...), lock: exclusiveLock, cached: true}); err != nil {
			return err
		}
	}
	return nil
}

// Prune deletes the data that no snapshot needs.
func (r *Restic) Prune(ctx context.Context) error {
	return r.runLocking(ctx, call{args: []string{"prune"}, lock: exclusiveLock, cached: true})
}
