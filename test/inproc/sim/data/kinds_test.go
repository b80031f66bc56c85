// This file has a service for each kind of storage, and what a node makes of its mounts.

package data

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
)

// maxMounts is the most that a service has.
const maxMounts = 2

// The nodes have the project's folders below projectDir. That at seededFolder has tracked files, which each node copies there.
const (
	projectDir   = "/srv/site/"
	seededFolder = projectDir + "themes"
)

// kind is a service of the stack "site".
type kind struct {
	service  string
	mounts   []mount.Mount
	replicas uint64
	// writesRarely is set if it writes only by the act "write". The others also write at each start.
	writesRarely bool
	// disposable is set if nothing is promised about its data.
	disposable bool
	// crashes is set for a version that exits soon after it has written.
	crashes bool
}

func volumeAt(source, target string) mount.Mount {
	return mount.Mount{Type: mount.TypeVolume, Source: source, Target: target}
}

func bindAt(source, target string) mount.Mount {
	return mount.Mount{Type: mount.TypeBind, Source: source, Target: target}
}

var (
	pairKind      = kind{service: "site_pair", replicas: 1, mounts: []mount.Mount{volumeAt("site_pg", "/pg"), volumeAt("site_wal", "/wal")}}
	standbyKind   = kind{service: "site_standby", replicas: 1, mounts: []mount.Mount{volumeAt(soloVolume, "/data")}}
	seededKind    = kind{service: "site_seeded", replicas: 1, mounts: []mount.Mount{bindAt(seededFolder, "/themes")}, writesRarely: true}
	anonymousKind = kind{service: "site_anonymous", replicas: 1, mounts: []mount.Mount{volumeAt("", "/html")}}
	otherKinds    = []kind{
		{service: "site_outside", replicas: 1, mounts: []mount.Mount{bindAt("/mnt/media", "/media")}},
		{service: "site_folder", replicas: 1, mounts: []mount.Mount{bindAt(projectDir+"uploads", "/uploads")}},
		seededKind,
		anonymousKind,
		{service: "site_idle", replicas: 1, mounts: []mount.Mount{volumeAt("", "/config")}, writesRarely: true},
		{service: "site_mixed", replicas: 1, mounts: []mount.Mount{volumeAt("", "/index"), bindAt(projectDir+"docs", "/docs")}},
		{service: "site_cache", replicas: 1, mounts: []mount.Mount{volumeAt("", "/var/cache/app")}, disposable: true},
		{service: "site_replicas", replicas: 2, mounts: []mount.Mount{volumeAt("", "/work")}, disposable: true},
	}
)

// nameOf returns the name under which a slot has a mount.
func nameOf(m mount.Mount, service string, slot uint64) string {
	if folder := volume.BoundFolder(m); folder != "" {
		return folder
	}
	if m.Source == "" {
		return volume.UnnamedName(service, slot, m.Target)
	}
	return m.Source
}

func isFolder(name string) bool { return strings.HasPrefix(name, projectDir) }

func isOutside(name string) bool { return path.IsAbs(name) && !isFolder(name) }

// create makes what a container mounts and the disk lacks. The caller has the lock.
func (m *machine) create(name string) {
	isFilled := name == seededFolder || volume.IsUnnamedName(name) // from the project or the image
	m.put(name, 1, isFilled).files.pristine = isFilled
}

// isUnwritten is what a node says of some files.
func (d defect) isUnwritten(name string, f *files) bool {
	switch d {
	case missesWrites:
		return name == seededFolder || volume.IsUnnamedName(name)
	case marksAll:
		return false
	}
	return f.pristine
}

// holdsNothing reports whether a running container has nothing that its task should wait for. The caller has the lock.
func (k kind) holdsNothing(c *container) bool {
	return k.disposable || !slices.ContainsFunc(c.has, func(f *files) bool { return !f.pristine })
}
