package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/moby/sys/mount"

	"skein/agent/volumes/plugin"
	"skein/runtime/atomicfile"
)

// mountIDFile holds the id of a plugin's mount from before it is asked for until it is undone, so that a crash leaves no disk attached.
const mountIDFile = "mount-id"

// mountPlugin has the plugin mount a volume, once for all containers of the node, and binds it where a local volume's data is.
func (s *Store) mountPlugin(ctx context.Context, v Volume) error {
	if err := s.unmountPlugin(ctx, v); err != nil { // plugins count mounts
		return err
	}
	p, err := s.Plugins.Open(ctx, v.Driver)
	if err != nil {
		return err
	}
	id, file := rand.Text(), filepath.Join(s.dir, v.Name, mountIDFile)
	if err := atomicfile.Write(file, []byte(id)); err != nil {
		return err
	}
	dir, err := p.Mount(context.WithoutCancel(ctx), v.Name, id) // an Unmount must not overtake it
	if _, refused := errors.AsType[plugin.Refusal](err); refused {
		return errors.Join(err, os.Remove(file))
	}
	if err != nil {
		return err
	}
	return mount.Mount(dir, s.Path(v.Name), "none", "bind")
}

// unmountPlugin notifies the plugin, if it has the volume mounted for this node. One that does not answer is asked again next time.
func (s *Store) unmountPlugin(ctx context.Context, v Volume) error {
	file := filepath.Join(s.dir, v.Name, mountIDFile)
	id, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	p, err := s.Plugins.Open(ctx, v.Driver)
	if err != nil {
		return err
	}
	err = p.Unmount(ctx, v.Name, string(id))
	if _, refused := errors.AsType[plugin.Refusal](err); refused { // after a reboot it knows no such mount
		s.log.Warn("unmount a volume", "volume", v.Name, "err", err)
	} else if err != nil {
		return err
	}
	return os.Remove(file)
}
