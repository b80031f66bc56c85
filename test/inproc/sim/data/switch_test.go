// This file has the disk's side of a switch, step by step as in agent/engine/volumeservice.

package data

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

func (d disk) CheckSwitch(order *volumepb.Switch) error {
	return d.whileAlive(func() error { return errors.Join(d.checkSpare(order), d.checkInner(order)) })
}

// Switch is two renames. The daemon may die before, between and after them.
func (d disk) Switch(order *volumepb.Switch) (aside string, err error) {
	d.w.reach(writersEnded)
	var isDone bool
	err = d.whileAlive(func() (err error) {
		now := d.disk[order.Stamp.Name]
		isDone = now != nil && now.id == order.Stamp.Id && now.generation == order.Stamp.Generation
		if isDone {
			return nil
		}
		if now == nil && d.w.defect == unrepeatable {
			return errors.New("no such volume")
		}
		if err := errors.Join(d.checkSpare(order), d.checkInner(order)); err != nil {
			return err
		}
		aside, err = d.putAside(order.Stamp.Name, order.Aside)
		return err
	})
	if err != nil || isDone {
		return "", err
	}
	d.w.reach(betweenRenames)
	if err := d.whileAlive(func() error { return d.promoteSpare(order) }); err != nil {
		return aside, err
	}
	d.w.reach(switchedIn)
	return aside, nil
}

// whileAlive calls f with the lock, unless the daemon has died.
func (d disk) whileAlive(f func() error) (err error) {
	d.w.locked(func() {
		if err = d.life.Err(); err == nil {
			err = f()
		}
	})
	return err
}

// The callers of the following have the lock.

func (m *machine) checkSpare(order *volumepb.Switch) error {
	if order.Spare == "" {
		return nil
	}
	if !m.hasVolume(order.Spare) {
		return fmt.Errorf("no such volume: %s", order.Spare)
	}
	return m.checkNotMounted(order.Spare)
}

func (m *machine) hasVolume(name string) bool { return m.disk[name] != nil }

// isMounted goes by the files too, since a mount follows a rename.
func (m *machine) isMounted(name string) bool {
	for _, c := range m.containers {
		if m.hasVolume(name) && slices.Contains(c.has, m.disk[name].files) {
			return true
		}
	}
	return m.runsWith(name)
}

func (m *machine) checkNotMounted(name string) error {
	if m.isMounted(name) && m.w.defect != eager {
		return fmt.Errorf("a container runs with %s", name)
	}
	return nil
}

// putAside makes a volume a spare, if there is one, and returns the spare's name.
func (m *machine) putAside(name, wished string) (string, error) {
	if !m.hasVolume(name) {
		return "", nil
	}
	if err := m.checkNotMounted(name); err != nil {
		return "", err
	}
	aside := wished
	if aside == "" || m.hasVolume(aside) {
		aside = volume.FreeName(volume.AsideName, name, time.Now(), m.hasVolume)
	}
	m.hideInner(name)
	former := m.disk[name]
	m.rename(name, aside)
	if former.generation > 0 {
		m.disk[aside].id = former.id
		m.disk[aside].generation = former.generation
	}
	if m.w.defect == overwrites {
		m.unlink(aside)
	}
	return aside, nil
}

func (m *machine) promoteSpare(order *volumepb.Switch) error {
	if err := m.checkSpare(order); err != nil {
		return err
	}
	name := order.Stamp.Name
	if m.hasVolume(name) {
		return fmt.Errorf("volume %s exists", name)
	}
	if order.Spare == "" {
		m.put(name, 1, false)
	} else if m.w.defect == namesEmpty && volume.IsUnnamedName(order.Spare) {
		m.rename(order.Spare, volume.AsideName(order.Spare, time.Now(), 1))
		m.put(name, 1, false)
	} else {
		m.rename(order.Spare, name)
	}
	m.disk[name].id = order.Stamp.Id
	m.disk[name].generation = order.Stamp.Generation
	m.revealInner(order)
	m.w.counts["switches"]++
	return nil
}

// rename gives files another name, and with it an identity of their own.
func (m *machine) rename(from, to string) {
	f := m.unlink(from)
	f.pristine = false
	m.put(to, 1, false).files = f
	m.w.note("%s: %s #%d is renamed to %s", m.host, from, f.serial, to)
}

// unlink takes files away from their name, for a rename or a deletion.
func (m *machine) unlink(name string) *files {
	if m.isMounted(name) {
		m.w.violate(staysMounted, "%s: %s is taken from a running container", m.host, name)
	}
	f := m.disk[name].files
	delete(m.disk, name)
	return f
}
