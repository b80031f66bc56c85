package volumes

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// scratchNames are what people call folders whose files an app can do without. A name proves nothing, so such a folder holds
// its tasks like any other, and Skein only names the label that frees them. Outside the project, each node may have its own.
var scratchNames = []string{"log", "logs", "tmp", "temp", "cache"}

// HasOnlyScratchFolders reports whether nothing but folders such as ./logs keeps a service and its volume group on their node. The
// label that frees a service applies to all of its data, so it must not be advised for any other.
func (c *Catalog) HasOnlyScratchFolders(svc *store.Service) bool {
	if !hasGroupLabel(svc) {
		return c.writesOnlyScratch(svc)
	}

	// A deploy names a group of folders after a member. Any other name is the user's own wish to keep the services together.
	group := c.GroupOf(svc)
	if c.tx.ServiceByName(group.Name()) == nil {
		return false
	}
	// A member that only reads the folder, such as a log shipper, would no longer see the files.
	return !slices.ContainsFunc(c.stackOf(svc), func(member *store.Service) bool { return group.Has(member) && !c.writesOnlyScratch(member) })
}

func (c *Catalog) writesOnlyScratch(svc *store.Service) bool {
	container := containerOf(svc.Spec)
	_, isDatabase := knowndb.OfImage(container.Image)
	hasAnonymousData := slices.ContainsFunc(c.Unnamed(svc.Spec), func(cp *Copy) bool { return !isCache(svc.Spec, cp) })
	if isDatabase || hasAnonymousData {
		return false
	}

	hasScratch := false
	for _, m := range container.Mounts {
		folder := volume.DataBind(m)
		switch {
		case folder != "" && c.IsFolder(folder) && IsDispensable(svc.Spec, volume.StorageOf(m), m.Target):
			hasScratch = true
		case isAnonymous(m) && volume.IsCachePath(m.Target):
		case volume.IsLocal(m), volume.StorageOf(m).DataPath() != "":
			return false
		}
	}
	return hasScratch
}

// IsDispensable reports whether what a service mounts at a path is, by all signs, only for logs, caches or temporary files.
func IsDispensable(spec *swarm.ServiceSpec, storage volume.Storage, target string) bool {
	container := containerOf(spec)
	database, isDatabase := knowndb.OfImage(container.Image)
	_, directory := volume.DatabaseDirectory(container)

	switch {
	case isDatabase && database.Directory == "":
		return false // Kafka calls its data a log.
	case directory != "" && project.Within(directory, target):
		return volume.SavesNothing(container)
	}
	return volume.IsCachePath(target) || hasScratchName(target) || hasScratchName(storage.Path) || isNamedAsCache(storage.Name)
}

// isNamedAsCache takes a volume such as shop_gem_cache. A name that ends in "log" says less: an audit log is data.
func isNamedAsCache(name string) bool {
	lastWord := name[strings.LastIndexAny(name, "_-.")+1:]
	return lastWord == "cache"
}

func hasScratchName(folder string) bool { return slices.Contains(scratchNames, path.Base(folder)) }
