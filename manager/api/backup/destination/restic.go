package destination

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"skein/runtime/errkind"
)

// ResticScheme stands before a repository as restic names it.
const ResticScheme = "restic:"

const (
	resticHost    = "skein" // of all snapshots that are ours. Each has its name as its only tag
	maxComplaint  = 2000    // bytes of what restic says
	maxResticLine = 64 << 10
)

// Restic is a repository, reached through the program restic.
type Restic struct {
	Repository string
	// Env has RESTIC_PASSWORD and what the storage wants. Without it, they are in this process's environment.
	Env []string
	// Limit bounds uploads, in bytes a second.
	Limit int64
}

// NeedRestic fails unless this machine has the program.
func NeedRestic() error {
	if _, err := exec.LookPath("restic"); err != nil {
		return errkind.Precondition("restic is not installed: install the package restic")
	}
	return nil
}

// call is one run of restic.
type call struct {
	args []string
	dir  string
	in   io.Reader
	out  io.Writer
}

func (r *Restic) run(ctx context.Context, c call) error {
	if err := NeedRestic(); err != nil {
		return err
	}
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	args := []string{"--no-cache", "--quiet", "--limit-upload", strconv.FormatInt((r.Limit+1023)/1024, 10)}
	cmd := exec.CommandContext(ctx, "restic", append(args, c.args...)...)
	cmd.Env = slices.Concat(os.Environ(), r.Env, []string{"RESTIC_REPOSITORY=" + r.Repository}) // not an argument: it may hold a password
	complaint := &Tail{Limit: maxComplaint}
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, c.out, complaint
	if c.in != nil {
		in, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		go func() {
			if _, err := io.Copy(ignoringErrors{in}, c.in); err != nil {
				kill(err) // at the end of its input it would store the part for the whole
				return
			}
			in.Close()
		}()
	}
	err := runTied(cmd)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return fmt.Errorf("restic %s: %w: %q", c.args[0], err, complaint)
}

// ignoringErrors leaves it to restic to say why it reads no more.
type ignoringErrors struct{ w io.Writer }

func (i ignoringErrors) Write(p []byte) (int, error) {
	_, _ = i.w.Write(p)
	return len(p), nil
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
	c.args, c.out = append([]string{"backup", "--json", "--host", resticHost, "--tag", name}, c.args...), said
	err := r.run(ctx, c)
	const incomplete = 3 // it has made a snapshot that lacks files
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == incomplete {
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
	if err := r.run(ctx, call{args: []string{"snapshots", "--no-lock", "--json", "--host", resticHost}, out: &out}); err != nil {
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

// RestoreTree puts what SaveTree stored into dir.
func (r *Restic) RestoreTree(ctx context.Context, name, dir string) error {
	return r.run(ctx, call{args: latest("restore", name, "--target", dir)})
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
	if err := r.run(ctx, call{args: []string{"unlock"}}); err != nil { // only the locks of runs that were killed
		return err
	}
	for some := range slices.Chunk(ids, 1000) {
		if err := r.run(ctx, call{args: append([]string{"forget"}, some...)}); err != nil {
			return err
		}
	}
	return nil
}

// Prune deletes the data that no snapshot needs.
func (r *Restic) Prune(ctx context.Context) error { return r.run(ctx, call{args: []string{"prune"}}) }
