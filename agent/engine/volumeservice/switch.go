package volumeservice

import (
	"cmp"
	"errors"
	"maps"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Switch implements volumesync.Disk. It is two renames. Between them the volume is absent, and its tasks wait for data with the new stamp.
func (d *disk) Switch(order *volumepb.Switch) (aside string, err error) {
	vs := d.vs
	name := order.GetStamp().GetName()
	store := vs.storageOf(name)
	touched := []string{name, order.Spare}
	for _, inner := range order.Inner {
		touched = append(touched, inner.Name)
	}
	// Reports and claims wait for this call, so it must not wait for a transfer.
	unlock, isFree := vs.filling.tryLock(named(touched...))
	if !isFree {
		return "", errkind.Conflict("volume %s is being filled or moved", name)
	}
	defer unlock()
	vs.use.Lock()
	defer vs.use.Unlock()
	if isSwitched(store, order) {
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
	if err := vs.stampInner(order.Inner, order.Spare == "" || vs.IsUnpacked(order.Spare)); err != nil {
		return aside, err
	}
	if order.Spare == "" {
		err = store.createEmpty(next, cmp.Or(aside, order.Aside))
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

// isSwitched reports whether an order has been carried out.
func isSwitched(store storage, order *volumepb.Switch) bool {
	v, _ := store.Get(order.Stamp.GetName()) // There may be none.
	if v.ID != order.Stamp.GetId() || v.Generation != order.Stamp.GetGeneration() {
		return false
	}
	// A folder gets its identity before the rename. After a crash in between, any container that binds the path makes it anew.
	empty, _ := store.Empty(v.Name)
	return !empty || !store.Has(order.Spare)
}

// CheckSwitch implements volumesync.Disk.
func (d *disk) CheckSwitch(order *volumepb.Switch) error {
	if err := d.vs.checkSwitchable(order.GetStamp().GetName(), order.Inner...); err != nil || order.Spare == "" {
		return err
	}
	if err := d.vs.checkSwitchable(order.Spare); err != nil {
		return err
	}
	_, err := d.vs.storageOf(order.Stamp.GetName()).Get(order.Spare)
	return err
}

// checkSwitchable refuses a volume that could not be renamed even when its tasks have ended.
func (vs *Service) checkSwitchable(name string, inner ...*volumepb.Stamp) error {
	store := vs.storageOf(name)
	if err := store.Reload(name); err != nil {
		return err
	}
	if err := vs.folders().checkInner(name, inner); err != nil {
		return err
	}
	if !store.Has(name) {
		return nil // Nothing is in the way.
	}
	if err := store.checkRenamable(name); err != nil {
		return err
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
	former, _ := vs.storageOf(name).Get(name) // There may be none.
	next := volumes.Volume{
		Name: name, ID: order.Stamp.Id, Generation: order.Stamp.Generation,
		Created: time.Now().UTC(), Labels: LabelsOfRestored(name, order.Stack), Options: former.Options,
	}
	if former.Labels != nil {
		next.Labels = maps.Clone(former.Labels)
	} else if order.Labels != nil {
		next.Labels = order.Labels
	}
	if spare, err := vs.storageOf(name).Get(order.Spare); err == nil {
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
	store := vs.storageOf(name)
	aside := wished
	if aside == "" || store.Has(aside) {
		aside = volume.FreeName(volume.AsideName, name, time.Now(), store.Has)
	}

	kept := volumes.Volume{Name: aside} // without labels: it is no part of a stack
	// By its stamp a recovered cluster knows whose data this is, should the node die before another takes the name.
	if former, err := store.Get(name); err == nil && former.Generation > 0 {
		kept.ID = former.ID
		kept.Generation = former.Generation
	}
	if err := store.Rename(name, kept); err != nil {
		return "", err
	}
	vs.cfg.Events.EmitVolume(aside, volumes.Local, events.ActionCreate)
	return aside, nil
}
