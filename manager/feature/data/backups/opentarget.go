package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/klauspost/compress/zstd"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// openTarget is a target that is ready for use. It names, encrypts, paces and lists what its folder holds.
type openTarget struct {
	*target
	destination.Folder
	restic *destination.Restic // the Folder, if it is one
	// knownPaths returns the paths that the cluster has data at, by their text in the names of backups.
	knownPaths func() (map[string]string, error)
}

func (b *Backups) open(t *target) openTarget {
	if repository, ok := strings.CutPrefix(t.URL, destination.ResticScheme); ok {
		r := &destination.Restic{Repository: repository, Env: t.Env, Limit: t.Limit, Dir: b.ResticDir}
		return openTarget{target: t, Folder: r, restic: r, knownPaths: b.knownPaths}
	}
	if len(t.Nodes) > 0 {
		return openTarget{target: t, Folder: &directory{b: b, path: t.URL, nodes: t.Nodes}, knownPaths: b.knownPaths}
	}
	bucket, _, _ := destination.ParseBucket(t.URL) // checked when it was set
	return openTarget{target: t, Folder: bucket.With(t.Account), knownPaths: b.knownPaths}
}

func (b *Backups) knownPaths() (map[string]string, error) {
	paths := map[string]string{}
	err := b.Store.View(func(tx store.ReadTx) {
		for _, cp := range volumes.Open(tx, nil).All() {
			paths[backup.EscapeSubject(cp.Name)] = cp.Name
		}
	})
	return paths, err
}

// repository is what a node needs to reach the target by itself; nil for archives, whose credentials stay with the managers.
func (s openTarget) repository() *backuppb.Repository {
	if s.restic == nil {
		return nil
	}
	return &backuppb.Repository{Url: s.restic.Repository, Env: s.Env, Limit: s.Limit}
}

func (s openTarget) file(n backup.Name) string {
	if s.restic != nil {
		return n.String()
	}
	return n.File()
}

// sealed reports whether backups of a kind are encrypted by age. The state always is: nodes learn the password of a repository.
func (s openTarget) sealed(kind backup.Kind) bool { return s.restic == nil || kind == backup.Cluster }

// put stores what write writes, and returns its size.
func (s openTarget) put(ctx context.Context, n backup.Name, write func(io.Writer) error) (int64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	content, w := io.Pipe()
	context.AfterFunc(ctx, func() { content.CloseWithError(context.Cause(ctx)) })
	written := make(chan error, 1)
	go func() {
		err := s.encode(n.Kind, w, write)
		written <- err
		w.CloseWithError(err)
	}()

	sent, size, err := s.send(ctx, cancel, s.file(n), content)
	if err != nil {
		// The target only repeats a failure of the source, with the name of its own node before it.
		select {
		case ofSource := <-written:
			err = cmp.Or(ofSource, err)
		default:
		}
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	if s.restic != nil {
		return size, nil
	}
	ctx, cancelCheck := context.WithTimeoutCause(ctx, stallLimit, errStalled)
	defer cancelCheck()
	files, err := s.List(ctx, n.File())
	if err == nil && !slices.Contains(files, destination.File{Name: n.File(), Size: sent}) {
		err = errkind.DataLoss("the target accepted %s, but does not list it with its %d bytes: check the target's storage", n.File(), sent)
		return 0, errors.Join(err, s.Remove(ctx, n.File()))
	}
	return sent, err
}

// send saves a file within the target's limit, and calls cancel if it stalls. It returns the bytes of content, and the size that the folder reports.
func (s openTarget) send(ctx context.Context, cancel context.CancelCauseFunc, file string, content io.Reader) (sent, size int64, err error) {
	patience := stallLimit
	if s.restic != nil {
		patience += resticBacklog(s.Limit)
	}
	t := startTransfer(ctx, cancel, patience, s.Limit)
	defer t.stop()

	counted := &counting{r: t.watched(content)}
	switch folder := s.Folder.(type) {
	case destination.Bucket:
		size, err = folder.Metered(t.paced).Save(ctx, file, counted)
	case *destination.Restic: // keeps to the limit by itself
		size, err = folder.Save(ctx, file, counted)
	default:
		size, err = folder.Save(ctx, file, t.paced(counted))
	}
	return counted.bytes.Load(), size, err
}

func (s openTarget) encode(kind backup.Kind, w io.Writer, write func(io.Writer) error) error {
	if !s.sealed(kind) {
		return write(w)
	}
	keys := []string{s.RecoveryKey}
	if own, err := backup.PublicKey(s.ClusterKey); err == nil && kind != backup.Cluster {
		keys = append(keys, own)
	}
	sealed, err := backup.Seal(w, keys...)
	if err != nil {
		return err
	}
	if kind == backup.Dump {
		err = compress(sealed, write)
	} else {
		err = write(sealed)
	}
	if err != nil {
		return err
	}
	return sealed.Close()
}

func compress(w io.Writer, write func(io.Writer) error) error {
	z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
	if err == nil {
		err = write(z)
	}
	if err != nil {
		return err
	}
	return z.Close()
}

// get has read read what put has stored. key is the text of a recovery key, or empty.
func (s openTarget) get(ctx context.Context, n backup.Name, key string, read func(io.Reader) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", s.file(n), cmp.Or(context.Cause(ctx), err))
		}
	}()
	t := startTransfer(ctx, cancel, stallLimit, 0)
	defer t.stop()
	file, err := s.Open(ctx, s.file(n))
	if err != nil {
		return err
	}
	defer file.Close()
	watched := t.watched(file)
	if !s.sealed(n.Kind) {
		return read(watched)
	}
	if key+s.ClusterKey == "" {
		return errkind.Invalid("the cluster keeps no key for target %s: add --recovery-key", s.Name)
	}
	content, err := backup.Open(watched, key+"\n"+s.ClusterKey)
	if key == "" && errdefs.IsInvalidArgument(err) {
		return fmt.Errorf("%w. If the target's cluster key was replaced since, add --recovery-key", err)
	}
	if err != nil {
		return err
	}
	if n.Kind == backup.Dump {
		return decompress(content, read)
	}
	return read(content)
}

func decompress(r io.Reader, read func(io.Reader) error) error {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer z.Close()
	return read(z)
}

// list returns the backups whose names begin with prefix, the oldest first.
func (s openTarget) list(ctx context.Context, prefix string) (list []backup.Backup, _ error) {
	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	files, err := s.List(ctx, prefix)
	if err != nil {
		return nil, fmt.Errorf("target %s: %w", s.Name, err)
	}
	for _, f := range files {
		if n, ok := backup.ParseName(f.Name); ok && s.file(n) == f.Name {
			list = append(list, backup.Backup{Name: n, Target: s.Name, File: f.Name, Size: f.Size})
		}
	}
	if slices.ContainsFunc(list, func(b backup.Backup) bool { return backup.IsAbbreviated(b.Subject) }) {
		paths, err := s.knownPaths()
		if err != nil {
			return nil, err
		}
		for i, b := range list {
			list[i].Subject = cmp.Or(paths[b.Subject], b.Subject)
		}
	}
	slices.SortFunc(list, func(a, b backup.Backup) int { return backup.Compare(a.Name, b.Name) })
	return list, nil
}

func (s openTarget) remove(ctx context.Context, files []string) error {
	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	if s.restic != nil && len(files) > 0 {
		return s.restic.RemoveAll(ctx, files)
	}
	for _, name := range files {
		if err := s.Remove(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
