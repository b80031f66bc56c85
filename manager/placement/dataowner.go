package placement

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file reads from specs which services have local data, and which of them may be copies of one database. The records of volumes
// would come too late: a deploy places several services before any node has reported.

// ownerID names a volume group, or a service that is in none. It is what chooses a node for new data.
type ownerID struct{ stack, group, service string }

func ownerOf(spec *swarm.ServiceSpec) ownerID {
	id := ownerID{stack: spec.Labels[api.StackLabel], group: spec.Labels[store.LabelVolumeGroup]}
	if id.group == "" {
		id.service = spec.Name
	}
	return id
}

// Expect tells a forecast's controller all services of a deploy, by name, before they exist. The first task of a volume group can then
// choose a node that suits the later members too. The real controller follows the forecast: see Planned.
func (p *Placement) Expect(specs map[string]*swarm.ServiceSpec) { p.expected = specs }

// ownersIn returns the services of each owner in a service's stack, the expected ones included.
func (s *separation) ownersIn(svc *store.Service) map[ownerID][]*swarm.ServiceSpec {
	specs := map[string]*swarm.ServiceSpec{}
	for _, other := range s.stackOf(svc) {
		specs[other.Name] = other.Spec
	}
	maps.Copy(specs, s.p.expected)

	owners := map[ownerID][]*swarm.ServiceSpec{}
	for _, spec := range specs {
		owners[ownerOf(spec)] = append(owners[ownerOf(spec)], spec)
	}
	return owners
}

// dataMounts returns the mounts that tie a service's tasks to their nodes. Anonymous volumes have no source.
func dataMounts(spec *swarm.ServiceSpec) (mounts []mount.Mount) {
	container := spec.TaskTemplate.ContainerSpec
	if container == nil || spec.Mode.Global != nil || store.IsJob(spec) || spec.Labels[store.LabelVolumeHome] == "off" {
		return nil
	}
	waitsAt := func(target string) bool {
		return volumes.WaitsForAnonymous(spec) && !volume.IsCache(container, target)
	}

	hasVolume := false
	for _, m := range container.Mounts {
		hasVolume = hasVolume || m.Type == mount.TypeVolume || m.Type == mount.TypeCluster
		isLocalVolume := volume.IsLocal(m) && (m.Source != "" || waitsAt(m.Target))
		if isLocalVolume || volume.DataBind(m) != "" {
			mounts = append(mounts, m)
		}
	}

	// Managers do not know which volumes an image declares, but that of a database usually has one.
	if !hasVolume && volumes.WaitsForAnonymous(spec) {
		if database, found := knowndb.OfImage(container.Image); found && waitsAt(database.Directory) {
			mounts = append(mounts, mount.Mount{Target: database.Directory})
		}
	}
	return mounts
}

// hasData reports whether a service has local data, or runs where its volume group has some.
func hasData(spec *swarm.ServiceSpec) bool {
	return spec.Labels[store.LabelVolumeGroup] != "" || len(dataMounts(spec)) > 0
}

// isSourceMountedByOthers reports whether another owner mounts a volume or path of the same name as one that an owner has.
func isSourceMountedByOthers(owners map[ownerID][]*swarm.ServiceSpec, own ownerID) bool {
	sources := map[string]bool{}
	for _, spec := range owners[own] {
		for _, m := range dataMounts(spec) {
			sources[m.Source] = !isPerService(m)
		}
	}
	mountsOne := func(spec *swarm.ServiceSpec) bool {
		return slices.ContainsFunc(dataMounts(spec), func(m mount.Mount) bool { return sources[m.Source] })
	}

	for id, specs := range owners {
		if id != own && slices.ContainsFunc(specs, mountsOne) {
			return true
		}
	}
	return false
}

// isPerService reports whether equal mounts of two services stand for different volumes.
func isPerService(m mount.Mount) bool {
	return m.Source == "" || strings.Contains(m.Source, ".Service.")
}

// anyLookAlike reports whether looksAlike holds for a service of each list.
func anyLookAlike(some, others []*swarm.ServiceSpec) bool {
	return slices.ContainsFunc(some, func(a *swarm.ServiceSpec) bool {
		return slices.ContainsFunc(others, func(b *swarm.ServiceSpec) bool { return looksAlike(a, b) })
	})
}

// looksAlike reports whether two services run the same program on separate data, as a primary and its replica do.
func looksAlike(a, b *swarm.ServiceSpec) bool {
	targetsOfA, targetsOfB := unsharedTargets(a, b), unsharedTargets(b, a)
	if len(targetsOfA) == 0 || len(targetsOfB) == 0 {
		return false
	}

	// A replica is often built from the primary's image. Then only a directory such as /var/lib/mysql tells what it runs.
	// A plain /data does not, since all kinds of programs use it.
	isSameStateDirectory := func(target string) bool {
		return path.Dir(target) != "/" && slices.Contains(targetsOfB, target)
	}
	return programOf(a) == programOf(b) || slices.ContainsFunc(targetsOfA, isSameStateDirectory)
}

// unsharedTargets returns the paths at which a service mounts data that the other has not.
func unsharedTargets(spec, other *swarm.ServiceSpec) (targets []string) {
	ofOther := dataMounts(other)
	for _, m := range dataMounts(spec) {
		if isPerService(m) || !slices.ContainsFunc(ofOther, func(o mount.Mount) bool { return o.Source == m.Source }) {
			targets = append(targets, path.Clean(m.Target))
		}
	}
	return targets
}

// programOf names a known database, or else the image. It takes the digest where there is one, because a build gives the image of each
// service a name of its own.
func programOf(spec *swarm.ServiceSpec) string {
	image := spec.TaskTemplate.ContainerSpec.Image
	if database, found := knowndb.OfImage(image); found {
		return database.Name
	}
	return image[strings.IndexByte(image, '@')+1:]
}
