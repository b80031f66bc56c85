package volumeservice

import (
	"errors"
	"maps"
	"path/filepath"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/sys/mountinfo"

	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Switch implements volumesync.Disk. It is two renames. Between them the volume is absent, and its tasks wait for data with the new stamp.
func (d *disk) Switch(order *volumepb.Switch) (aside string, err error) {
	vs, store := d.vs, d.vs.cfg.Store
	name := order.GetStamp().GetName()
	// Reports and claims wait for this call, so it must not wait for a transfer.
	unlock, isFree := vs.filling.tryLock(named(name, order.Spare))
	if !isFree {
		return "", errkind.Conflict("volume %s is being filled or moved", name)
	}
	defer unlock()
	vs.use.Lock()
	defer vs.use.Unlock()
	if v, _ := store.Get(name); v.ID == order.Stamp.GetId() && v.Generation == order.Stamp.GetGeneration() {
		return "", nil
	}
	if err := errors.Join(d.CheckSwitch(order), vs.checkNotMounted(order.Spare)); err != nil {
		return "", err
	}
	next := vs.successor(order)
	if store.Has(name) {
		if aside, err = vs.putAside(name, order.Aside); err != nil {
			return "", err
		}
	}
	if order.Spare == "" {
		_, _, err = store.Create(next)
	} else {
		err = store.PromoteSpare(order.Spare, next)
	}
	if err != nil {
		return aside, err
	}
	d.sizes.Delete(name)
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	return aside, nil
}

// CheckSwitch implements volumesync.Disk.
func (d *disk) CheckSwitch(order *volumepb.Switch) error {
	if err := d.vs.checkSwitchable(order.GetStamp().GetName()); err != nil || order.Spare == "" {
		return err
	}
	if err := d.vs.checkSwitchable(order.Spare); err != nil {
		return err
	}
	_, err := d.vs.cfg.Store.Get(order.Spare)
	return err
}

// checkSwitchable refuses a volume that could not be renamed even when its tasks have ended.
func (vs *Service) checkSwitchable(name string) error {
	if err := vs.cfg.Store.Reload(name); err != nil {
		return err
	}
	v, err := vs.cfg.Store.Get(name)
	if err != nil {
		return nil // Nothing is in the way.
	}
	if err := ownData(v); err != nil {
		return err
	}
	dir := filepath.Dir(vs.cfg.Store.Path(name))
	if isMountPoint, _ := mountinfo.Mounted(dir); isMountPoint { // If that is unknown, the rename finds out.
		return errkind.Conflict("volume %s cannot be put aside, because %s is a mount point: restore under another name", name, dir)
	}
	for _, r := range vs.mountedBy(name) {
		if r.Task == "" { // The cluster stops only tasks.
			return errkind.Conflict("volume %s: container %s runs with it: stop it first", name, r.Name)
		}
	}
	return nil
}

// successor returns the record that a volume has after a switch.
func (vs *Service) successor(order *volumepb.Switch) volumes.Volume {
	name := order.Stamp.Name
	former, _ := vs.cfg.Store.Get(name) // There may be none.
	next := volumes.Volume{
		Name: name, ID: order.Stamp.Id, Generation: order.Stamp.Generation,
		Created: time.Now().UTC(), Labels: LabelsOfRestored(name, order.Stack), Options: former.Options,
	}
	if former.Labels != nil {
		next.Labels = maps.Clone(former.Labels)
	}
	if spare, err := vs.cfg.Store.Get(order.Spare); err == nil {
		next.Options = spare.Options // A size limit belongs to the directory.
	}
	return next
}

// LabelsOfRestored returns the labels of a volume of which only the name and the stack are known.
func LabelsOfRestored(name, stack string) map[string]string {
	labels := map[string]string{}
	if stack != "" {
		labels[api.StackLabel] = stack
	}
	if volume.IsUnnamedName(name) {
		labels[volume.LabelUnnamed] = volume.UnknownPath
	}
	if len(labels) == 0 {
		return nil
	}
	return labels
}

// putAside makes a volume a spare, under the wished name if that is free, and returns its name. vs.use and the volume's vs.filling are held.
func (vs *Service) putAside(name, wished string) (string, error) {
	if err := vs.checkNotMounted(name); err != nil {
		return "", err
	}
	aside := wished
	if aside == "" || vs.cfg.Store.Has(aside) {
		aside = vs.cfg.Store.AsideName(name, time.Now())
	}
	if err := vs.cfg.Store.Rename(name, volumes.Volume{Name: aside}); err != nil { // without labels: it is no part of a stack
		return "", err
	}
	vs.cfg.Events.EmitVolume(aside, volumes.Local, events.ActionCreate)
	return aside, nil
}
