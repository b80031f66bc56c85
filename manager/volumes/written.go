package volumes

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// This file says which data a service has written, and where. The gate of deploys asks.

// area is a part of a container's file system that has storage of its own.
type area struct {
	target  string // in the container
	storage volume.Storage
	// name is that of the volume, or the path of the node. It is "" if nothing outlasts a task there.
	name string
	// location is the same for two mounts of the same files, and is "" if name is.
	location string
	// subpath is the folder of the volume that is mounted, "" for all of it.
	subpath string
	// isOfImage is set for an anonymous volume that the spec does not mount.
	isOfImage bool
}

// Written is data that a service has written to one of its areas.
type Written struct {
	area
	// Path is where the service's tasks see the data.
	Path string
	// isDatabase is set if Path is the directory of the image's database.
	isDatabase bool
	copies     []*Copy // none if it is on no node's own disk
	// hasNoScratch is set where a folder named "log" is data, as it is to a database or a broker.
	hasNoScratch bool
	sites        []site
}

// Footprint is where a service has files before a change.
type Footprint struct {
	Written []Written

	areas []area
	// containers are those of its running tasks.
	containers []site
	// isAlwaysSingle says that it has one replica, has never had more, and is not left to CheckServers.
	isAlwaysSingle bool
}

// NextImage is what a client has said of the image that a service is going to have.
type NextImage struct {
	// Volumes are the paths that it declares, and nil if they are not known.
	Volumes []string
	// Directory is its volume.ImageDirectory, if that is known.
	Directory string
}

// Name is that of the volume, or the path of the node.
func (w Written) Name() string { return w.name }

// IsHostPath reports whether the data is in a bind mount.
func (w Written) IsHostPath() bool { return w.storage.Kind == volume.StorageHostPath }

// String names the data, and the nodes that have it.
func (w Written) String() string {
	if w.name == "" {
		return "its container"
	}

	var hosts []string
	for _, cp := range w.copies {
		hosts = append(hosts, cp.Hostname)
	}

	if len(hosts) == 0 {
		return w.describe()
	}
	slices.Sort(hosts)
	return fmt.Sprintf("%s on %.200s", w.describe(), strings.Join(hosts, ", "))
}

func (a area) describe() string {
	switch {
	case a.name == "":
		return "storage that no task keeps"
	case a.storage.Kind == volume.StorageHostPath:
		return a.name
	case a.storage.Kind == volume.StorageAnonymous:
		return "anonymous volume " + a.name
	}
	return "volume " + cmp.Or(a.storage.Name, a.name)
}

// WrittenBy returns the data of a service with this spec. The service itself may have been removed.
func (c *Catalog) WrittenBy(spec *swarm.ServiceSpec) []Written {
	return c.writtenIn(c.presentAreasOf(spec), spec, "")
}

// FootprintOf is WrittenBy with all that a change is judged by. imageDirectory is the volume.ImageDirectory of the spec's image, or "".
func (c *Catalog) FootprintOf(spec *swarm.ServiceSpec, imageDirectory string) Footprint {
	f := Footprint{areas: c.presentAreasOf(spec), containers: c.runningSites(spec), isAlwaysSingle: c.isAlwaysSingle(spec)}
	f.Written = c.writtenIn(f.areas, spec, imageDirectory)

	for i := range f.Written {
		f.Written[i].sites = c.sitesOf(spec, f.Written[i].copies)
	}
	return f
}

func (c *Catalog) writtenIn(areas []area, spec *swarm.ServiceSpec, imageDirectory string) (list []Written) {
	directory := volume.DirectoryWithImage(containerOf(spec), imageDirectory)
	ofDatabase, _ := innermost(areas, directory)
	_, isKnownProduct := knowndb.OfImage(containerOf(spec).Image)

	for _, a := range areas {
		w := Written{area: a, Path: a.target, isDatabase: directory != "" && a.target == ofDatabase.target}
		w.hasNoScratch = w.isDatabase || isKnownProduct && ofDatabase.target == ""
		if w.isDatabase {
			w.Path = directory
		}
		if a.name == "" || a.storage.ReadOnly || IsDispensable(spec, a.storage, a.target) {
			continue
		}

		w.copies = slices.DeleteFunc(c.Data(a.name), func(cp *Copy) bool { return !c.hasDataOf(spec, a, cp) })
		if len(w.copies) > 0 || c.isWrittenElsewhere(spec, a) {
			list = append(list, w)
		}
	}
	return list
}

// hasDataOf reports whether a copy has anything that a service has written, and would miss.
func (c *Catalog) hasDataOf(spec *swarm.ServiceSpec, a area, cp *Copy) bool {
	mayStartEmpty := spec.Labels[store.LabelVolumeHome] == "off"
	isConfigFile := cp.SingleFile && project.Within(a.target, "/etc")
	isInitScript := project.Within(a.target, "/docker-entrypoint-initdb.d") // A database only reads those.
	isUntouched := len(cp.Users[spec.Name]) == 0 || cp.State == volume.New || c.IsUnwritten(cp)
	if isUntouched || mayStartEmpty || isConfigFile || isInitScript {
		return false
	}
	if cp.Kind != volume.Unnamed {
		return true
	}

	svc := c.tx.ServiceByName(spec.Name)
	isOfSingle := isSingle(spec) || cp.HeldSingle
	return isOfSingle && !isCache(spec, cp) && (svc == nil || !c.isAbandoned(svc, cp))
}

// isWrittenElsewhere reports whether a service has run on storage that no node reports, such as a file server.
func (c *Catalog) isWrittenElsewhere(spec *swarm.ServiceSpec, a area) bool {
	svc := c.tx.ServiceByName(spec.Name)
	if svc == nil || len(c.Copies(a.name)) > 0 {
		return false
	}

	switch a.storage.Kind {
	case volume.StorageAnonymous:
		return false
	case volume.StorageNamed, volume.StorageHostPath, volume.StorageBoundFolder:
		// Local data is recorded before its task starts. Without a running task, somebody may as well have deleted it.
		runs := func(t *store.Task) bool { return t.State == api.TaskRunning && t.Revision == svc.Revision }
		return a.storage.CopyName() != "" && slices.ContainsFunc(c.tx.TasksByService(svc.Id), runs)
	}
	return c.hasStarted(svc)
}

// isAt reports whether a path in an area leads to the data.
func (w Written) isAt(a area, at string) bool {
	// A volume that is external on either side has the options with which somebody created it.
	isExternal := a.storage.Kind == volume.StorageNamed || w.storage.Kind == volume.StorageNamed && len(w.copies) == 0
	if isExternal && a.storage.Kind != w.storage.Kind && a.storage.Name != "" && a.storage.Name == w.storage.Name {
		a.location = w.location
	}
	return a.location != "" && a.locate(at) == w.locate(w.Path)
}

// locate returns the location of a path in the area.
func (a area) locate(inContainer string) string {
	return path.Join(a.location, strings.TrimPrefix(inContainer, a.target))
}

// goesAlong reports whether the data is renamed for the service's next task.
func (c *Catalog) goesAlong(w Written, svc *store.Service) bool {
	return slices.ContainsFunc(c.Data(w.name), func(cp *Copy) bool { return c.awaitsRenaming(svc, cp) })
}

// isRestored reports whether a person has filled an area that no task has had yet.
func (c *Catalog) isRestored(a area) bool {
	return a.name != "" && slices.ContainsFunc(c.Data(a.name), func(cp *Copy) bool { return len(cp.Users) == 0 && cp.State == volume.Ready })
}

// IsTaken reports whether some service mounts the data.
func (c *Catalog) IsTaken(w Written) bool {
	takes := c.mountsPartOf
	if w.isDatabase {
		takes = c.servesFrom
	}
	return slices.ContainsFunc(c.tx.Services(), func(svc *store.Service) bool { return !oneoff.Is(svc.Spec) && takes(svc.Spec, w) })
}

func (c *Catalog) mountsPartOf(spec *swarm.ServiceSpec, w Written) bool {
	location := w.locate(w.Path)
	return slices.ContainsFunc(c.areasOf(spec), func(a area) bool {
		overlaps := project.Within(location, a.location) || project.Within(a.location, location)
		return a.location != "" && a.location != "/" && overlaps
	})
}

// servesFrom reports whether a service may be the server of a database's files. An unknown image must have them at their former path.
func (c *Catalog) servesFrom(spec *swarm.ServiceSpec, w Written) bool {
	_, directory := volume.DatabaseDirectory(containerOf(spec))
	if _, isServer := c.serverIn(spec); directory != "" && !isServer {
		return false
	}

	directory = cmp.Or(directory, w.Path)
	a, isMounted := innermost(c.areasOf(spec), directory)
	return isMounted && !a.storage.ReadOnly && w.isAt(a, directory)
}

// areasOf returns the mounts of a spec, and the anonymous volumes that its tasks have had by their image.
func (c *Catalog) areasOf(spec *swarm.ServiceSpec) []area {
	slot := c.onlySlot(spec.Name)
	areas := c.mountedAreas(spec)

	for _, cp := range c.Unnamed(spec) {
		target := cp.target()
		isListed := slices.ContainsFunc(areas, func(a area) bool { return a.target == target })
		if target != "" && !isListed && slices.Contains(cp.Users[spec.Name], slot) {
			a := anonymousArea(spec, slot, target)
			a.name = cp.Name
			a.isOfImage = true
			areas = append(areas, a)
		}
	}
	return areas
}

func (c *Catalog) mountedAreas(spec *swarm.ServiceSpec) (areas []area) {
	slot := c.onlySlot(spec.Name)
	for _, m := range containerOf(spec).Mounts {
		if isAnonymous(m) {
			areas = append(areas, anonymousArea(spec, slot, m.Target))
		} else {
			areas = append(areas, mountedArea(spec, slot, m))
		}
	}
	return areas
}

// presentAreasOf is areasOf without the volumes that only another revision's image has had, such as that of a deploy which was rolled back.
func (c *Catalog) presentAreasOf(spec *swarm.ServiceSpec) []area {
	svc := c.tx.ServiceByName(spec.Name)
	isMounted := func(cp *Copy) bool { return svc == nil || !c.isAbandoned(svc, cp) }

	return slices.DeleteFunc(c.areasOf(spec), func(a area) bool { return a.isOfImage && !slices.ContainsFunc(c.Data(a.name), isMounted) })
}

func anonymousArea(spec *swarm.ServiceSpec, slot uint64, target string) area {
	a := area{target: path.Clean(target), storage: volume.Storage{Kind: volume.StorageAnonymous}}
	if KeepsUnnamed(spec) {
		a.name = volume.UnnamedName(spec.Name, slot, target)
		a.location = "volume:" + volume.UnnamedName(spec.Name, 1, target) // Another slot may be the first after a scaling.
	}
	return a
}

func mountedArea(spec *swarm.ServiceSpec, slot uint64, m mount.Mount) area {
	if isPerTask(m.Source) {
		return area{target: path.Clean(m.Target)}
	}
	if !isPerNode(m.Source) {
		task := api.TemplateTask{Slot: slot, ServiceName: spec.Name, ServiceLabels: spec.Labels}
		m.Source, _ = api.ExpandTemplate(m.Source, task.Values(), nil) // The node reports a bad template.
	}

	a := area{target: path.Clean(m.Target), storage: volume.StorageOf(m)}
	switch a.storage.Kind {
	case volume.StorageNone, volume.StorageTmpfs, volume.StorageAnonymous:
		return a
	case volume.StorageHostPath, volume.StorageBoundFolder:
		a.name = a.storage.Path
		a.location = a.storage.Path
	case volume.StorageNetwork, volume.StorageDevice:
		a.name = a.storage.Name
		a.location = "device:" + volume.DeviceOf(m)
	case volume.StorageNamed:
		a.name = a.storage.Name
		a.location = "volume:" + a.name
	default:
		a.name = a.storage.Name
		a.location = "driver:" + a.storage.Plugin + ":" + a.name
	}

	if m.VolumeOptions != nil {
		a.subpath = m.VolumeOptions.Subpath
		a.location = path.Join(a.location, a.subpath)
	}
	return a
}

// innermost returns the area that has a path of the container. Of two at the same place, the first counts.
func innermost(areas []area, inContainer string) (found area, ok bool) {
	for _, a := range areas {
		if inContainer != "" && project.Within(inContainer, a.target) && len(a.target) > len(found.target) {
			found = a
		}
	}
	return found, found.target != ""
}

// IsDatabaseWithData reports whether a spec runs a database server on files that outlast its tasks.
func (c *Catalog) IsDatabaseWithData(spec *swarm.ServiceSpec) bool {
	_, isServer := c.serverIn(spec)
	return c.isDatabase(spec) || isServer && len(c.WrittenBy(spec)) > 0
}
