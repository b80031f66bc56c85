// This file has project folders inside each other, and the scaling of a folder's service.

package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

const (
	outerFolder = projectDir + "data"
	innerFolder = outerFolder + "/media"
	innerMount  = 1 // of nestedKind
)

const sharesFolder = "replicas share their folder"

var nestedKind = kind{service: "site_nested", replicas: 1, mounts: []mount.Mount{bindAt(outerFolder, "/data"), bindAt(innerFolder, "/media")}}

// scaleFolder adds replicas for a while. The ledger judges what each of them finds.
func (s *site) scaleFolder() error {
	const replicas = 3
	if err := s.settle(); err != nil {
		return err
	}
	if err := s.scaleTo(nestedKind.service, replicas); err != nil {
		return err
	}
	if s.users.IntN(2) == 0 {
		s.said(s.changeLeader(), "leader change")
	}
	time.Sleep(30 * time.Second)

	s.locked(func() {
		running := s.running(nestedKind.service)
		if slices.ContainsFunc(running, func(c *container) bool { return !slices.Equal(c.has, running[0].has) }) {
			s.violate(sharesFolder, "the replicas of %s have different files", nestedKind.service)
		}
		if len(running) == replicas {
			s.counts[sharesFolder]++
		}
	})
	return s.settle() // It scales back.
}

// The callers of the following have the lock.

func (m *machine) namesInside(folder string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.disk)), func(name string) bool { return !strings.HasPrefix(name, folder+"/") })
}

// checkInner refuses a switch that would take along a folder of which the managers have said nothing.
func (m *machine) checkInner(order *volumepb.Switch) error {
	for _, name := range m.namesInside(order.Stamp.Name) {
		_, _, isKept := volume.ParseKeptName(name)
		isNamed := slices.ContainsFunc(order.Inner, func(s *volumepb.Stamp) bool { return s.Name == name })
		if !isKept && !isNamed && m.disk[name].generation != 0 {
			return fmt.Errorf("%s contains the bind mount %s", order.Stamp.Name, name)
		}
	}
	return nil
}

// hideInner is for a folder that is put aside. What lies in it goes along, to paths that the node does not list.
func (m *machine) hideInner(folder string) {
	hidden := map[string]*stored{}
	for _, name := range m.namesInside(folder) {
		hidden[name] = m.disk[name]
		m.unlink(name)
	}
	m.disk[folder].files.inner = hidden
}

// revealInner is for a folder that was switched in.
func (m *machine) revealInner(order *volumepb.Switch) {
	outer := m.disk[order.Stamp.Name].files
	maps.Copy(m.disk, outer.inner)
	outer.inner = nil

	for _, stamp := range order.Inner {
		if inner := m.disk[stamp.Name]; inner != nil {
			inner.id = stamp.Id
			inner.generation = stamp.Generation
			m.w.counts["switches of nested folders"]++
		}
	}
}

// unpackInner gives a restored spare of the outer folder the files of the inner one, and returns their content.
func (m *machine) unpackInner(spare string) *content {
	name := spare + strings.TrimPrefix(innerFolder, outerFolder)
	inner := m.put(name, 1, true)
	delete(m.disk, name)

	inner.files.content = m.w.newContent(nil)
	m.disk[spare].files.inner = map[string]*stored{innerFolder: inner}
	return inner.files.content
}

// innerContent returns what a spare of the outer folder has for the inner one.
func (f *files) innerContent() *content {
	if inner := f.inner[innerFolder]; inner != nil {
		return inner.files.content
	}
	return nil
}

// includes looks into inner folders too.
func (f *files) includes(c *content) bool {
	for _, inner := range f.inner {
		if inner.files.includes(c) {
			return true
		}
	}
	return f.content.includes(c)
}
