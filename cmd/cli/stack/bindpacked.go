// This file hashes and uploads the bound paths that are too large for secrets. They become images of the stack.

package stack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/docker/go-units"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

// PackedStore is the cluster's side of an upload.
type PackedStore interface {
	// Keep reports whether the cluster has a layer for the stack.
	Keep(layer packed.Layer) (bool, error)
	Upload(layer packed.Layer, content io.Reader) error
}

// packedPath is a bound path whose layer has been hashed.
type packedPath struct {
	*listing
	inProject string
	layer     packed.Layer
	rewrite   rewriteFunc
}

// examineLarge is examine for a bind that secrets cannot hold, as cause says. It leaves the layer to hashPackedBinds.
func (s *Stack) examineLarge(b *project.Bind, skip skipFunc, cause error) {
	bound, asked := s.bound[b.Source], b.Decided == project.BindFiles

	// Somebody may fill a deployed path of the nodes by other means. The leader would keep it too, so nothing is read or sent in vain.
	if !asked && s.staysOnNodes(b.Source) {
		b.SetInDoubt(cause.Error())
		return
	}

	files, err := listFiles(b.Source, skip)
	switch {
	case err != nil:
		b.SetInDoubt(err.Error())
	case !asked && len(bound.writable) > 0 && !files.looksLikeText():
		b.SetInDoubt(mayBeData)
	default:
		b.SetPacked(project.Packed{IsFile: files.isFile()})
		bound.listing = files
	}
}

// hashPackedBinds gives the packed binds their layers. preview may be nil.
func (s *Stack) hashPackedBinds(ctx context.Context, preview *previewer) error {
	for source, bound := range sorted(s.bound) {
		i := slices.IndexFunc(s.binds, func(b project.Bind) bool { return b.Source == nodePath(source) && b.Packed != nil })
		if i < 0 {
			continue
		}

		p := packedPath{listing: bound.listing, inProject: s.binds[i].Path}
		if preview != nil {
			p.rewrite = preview.hostMover(s, p.inProject)
		}

		var err error
		if p.layer, err = p.write(ctx, io.Discard); err != nil {
			return fmt.Errorf("cannot upload %s: %w", p.inProject, err)
		}
		s.binds[i].Packed.Layer = p.layer
		s.packed = append(s.packed, p)
	}
	return s.checkImageMounts()
}

// checkImageMounts refuses what would otherwise fail each task.
func (s *Stack) checkImageMounts() error {
	counts := map[string]int{} // by service
	for source, bound := range sorted(s.bound) {
		if !slices.ContainsFunc(s.binds, func(b project.Bind) bool { return b.Source == nodePath(source) && b.Packed != nil }) {
			continue
		}

		for _, use := range bound.uses {
			counts[use.service]++
			if counts[use.service] > packed.MaxMounts {
				return fmt.Errorf("service %s has more than %d binds that are uploaded as images, such as %s: bind a folder that has several of them",
					use.service, packed.MaxMounts, s.projectPath(source))
			}
		}
	}
	return nil
}

// hostMover does for the files of a packed path what moveHostsInProjectFiles does for the others.
func (v *previewer) hostMover(s *Stack, inProject string) rewriteFunc {
	return func(name string, content []byte) []byte {
		return v.moveHostsInFile(s, path.Join(inProject, name), content, "services")
	}
}

// write packs the path, and describes what it has written.
func (p packedPath) write(ctx context.Context, w io.Writer) (packed.Layer, error) {
	digester := digest.SHA256.Digester()
	var size byteCount

	err := p.pack(ctx, io.MultiWriter(digester.Hash(), &size, w), packed.Subpath(p.inProject), p.rewrite)
	return packed.Layer{Digest: digester.Digest().String(), Size: int64(size)}, err
}

type byteCount int64

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

// UploadPacked sends the packed paths that the cluster lacks. A plan needs none of them.
func (d *Deployment) UploadPacked(ctx context.Context, store PackedStore) error {
	for _, p := range d.stack.packed {
		isStored, err := store.Keep(p.layer)
		if err == nil && !isStored {
			if !d.Quiet {
				fmt.Fprintf(d.cli.Err(), "Uploading %s (%s)\n", p.inProject, units.HumanSizeWithPrecision(float64(p.bytes), 3))
			}
			err = p.upload(ctx, store)
		}
		if err != nil {
			return fmt.Errorf("cannot upload %s: %w\nstack %s was not deployed: nothing was changed", p.inProject, err, d.Name)
		}
	}
	return nil
}

func (p packedPath) upload(ctx context.Context, store PackedStore) error {
	content, writer := io.Pipe()
	packing := make(chan error, 1)
	go func() {
		sent, err := p.write(ctx, writer)
		if err == nil && sent != p.layer {
			err = errChanged
		}
		writer.CloseWithError(err)
		packing <- err
	}()

	err := store.Upload(p.layer, content)
	content.Close()

	// The manager refuses changed files too, but can only name two digests.
	if packErr := <-packing; packErr != nil && !errors.Is(packErr, io.ErrClosedPipe) {
		return packErr
	}
	return err
}
