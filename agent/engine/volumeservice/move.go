package volumeservice

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"

	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// sizeLabel carries the limit of a volume to the node that receives it.
const sizeLabel = "skein.volume.size"

// SendVolume calls send with a volume's labels and a function that writes its files, as SaveVolume does. No container starts with the volume
// meanwhile, and none may run with it. When send says so, the volume is deleted. Containers of ended tasks are not in the way: they never start again.
func (vs *Service) SendVolume(ctx context.Context, name string, send func(labels map[string]string, save func(io.Writer) error) (remove bool, err error)) error {
	inner := vs.folders().bindsInside(name) // The managers have had them checked: see checkInner.
	defer vs.filling.lock(append(named(inner...), record.Volume{Name: name}))()
	store := vs.storageOf(name)
	v, _, err := store.locate(name)
	if err != nil {
		return err
	}
	if err := errors.Join(store.checkMovable(name), vs.Movable(name)); err != nil {
		return err
	}
	vs.settle(name, nil) // What a replaced task has written must go along.
	labels := map[string]string{}
	if size := v.Options[api.VolumeSize]; size != "" {
		labels[sizeLabel] = size
	}
	for _, bind := range inner {
		labels[innerLabel+bind] = ""
	}
	maps.Copy(labels, v.Labels)
	remove, err := send(labels, func(w io.Writer) error { return vs.SaveVolume(ctx, name, false, w) })
	if err != nil || !remove {
		return err
	}
	return vs.removeSent(name)
}

// removeSent deletes a volume that another node has now. A folder stays, as a spare.
func (vs *Service) removeSent(name string) error {
	vs.use.Lock()
	err := vs.Movable(name)
	var del func() error
	if err == nil {
		del, err = vs.storageOf(name).giveUp(name)
	}
	vs.use.Unlock()
	if err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionDestroy)
	vs.Sync.Changed()
	return del()
}

// Movable fails if a container runs with one of the volumes, or a standalone one has it.
func (vs *Service) Movable(names ...string) error {
	for _, volume := range names {
		if err := vs.checkNotMounted(volume); err != nil {
			return err
		}
		for _, r := range vs.Users(volume) {
			if _, task := r.Config.Labels["com.docker.swarm.task.id"]; !task {
				return errkind.Conflict("volume %s: container %s uses it: remove the container first", volume, r.Name)
			}
		}
	}
	return nil
}

// ReceiveVolume makes a volume of what SendVolume wrote. It appears when it is whole, with an identity of generation 0: until the cluster
// confirms the move, the sender's is the real one.
func (vs *Service) ReceiveVolume(ctx context.Context, name string, labels map[string]string, content io.Reader) error {
	want := volumes.Volume{Name: name, Labels: maps.Clone(labels), ID: rand.Text()}
	if size := labels[sizeLabel]; size != "" {
		want.Options = map[string]string{api.VolumeSize: size}
		delete(want.Labels, sizeLabel)
	}
	store := vs.storageOf(name)
	if _, err := store.checkArrival(name); err != nil {
		return err
	}
	received, err := store.stage(want, func(dir string) error { return vs.Extract(ctx, dir, content) })
	if err != nil {
		return err
	}
	defer vs.Sync.Changed()
	return errors.Join(vs.publishReceived(name, received, arrivingInner(name, labels)), received.Discard())
}

func (vs *Service) publishReceived(name string, received staged, inner []*volumepb.Stamp) error {
	defer vs.filling.lock(named(name))()
	vs.use.Lock()
	defer vs.use.Unlock()
	putAside, err := vs.storageOf(name).checkArrival(name) // The transfer takes long.
	if err := errors.Join(err, vs.folders().checkInner(name, inner), vs.checkNotMounted(name)); err != nil {
		return err
	}
	if putAside {
		if _, err := vs.putAside(name, ""); err != nil {
			return err
		}
	}
	if err := vs.stampInner(inner, true); err != nil {
		return err
	}
	if err := received.Publish(); err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	return nil
}

// RemoveVolume deletes a volume that a failed move has brought, unless a container uses it (agent.VolumeMover).
func (vs *Service) RemoveVolume(ctx context.Context, name string) error {
	if isFolder(name) {
		return nil // It has arrived as a spare, and stays one.
	}
	return vs.remove(ctx, name, false)
}
