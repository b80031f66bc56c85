// This file says which data a service would miss, and how to protect it without losing it on the way.

package survival

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/health"
	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

const (
	standbySetting = `"x-skein: {standby: {every: 1m, failover: 30s}}"`
	folderGuide    = "docs/guides/volumes.md#turn-a-folder-into-a-named-volume"
)

// unprotectedRisk is for volumes that keep a task on its node, and have no standby copy.
func (s service) unprotectedRisk(catalog *volumes.Catalog, t *store.Task, names []string) *health.Risk {
	var data []*volumes.Copy
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		// In a plan, a new volume has no record yet.
		data = append(data, cmp.Or(catalog.On(name, t.NodeID), &volumes.Copy{Name: name, Node: t.NodeID}))
	}
	slices.SortStableFunc(data, func(a, b *volumes.Copy) int { return cmp.Compare(importance(s.Spec, b), importance(s.Spec, a)) })

	fix := s.standbyAdvice(data)
	if !s.hasSecondNode(catalog, data) {
		fix = "let a second node take the services that use it: add or activate one, or relax their constraints. Until then, only a backup protects it"
	} else if catalog.HasOnlyScratchFolders(s.Service) {
		fix += ". Or if the files may be lost, set " + store.LabelVolumeHome + "=off under deploy.labels"
	}
	return noStandby(hostname(s.tx.Node(t.NodeID)), data[0].Name, fix)
}

// importance is highest for the files of a database, and otherwise goes by size.
func importance(spec *swarm.ServiceSpec, cp *volumes.Copy) int64 {
	const aboveAnySize = 1 << 60

	size := cp.Size
	if size < 0 {
		size = 1 // It was never measured, so it comes before what is known to be empty.
	}
	if cp.HasDatabaseOf(spec) {
		return aboveAnySize + size
	}
	return size
}

// hasSecondNode reports whether another node could have a standby copy of some data. One that is merely down counts.
func (s service) hasSecondNode(catalog *volumes.Catalog, data []*volumes.Copy) bool {
	users := []*store.Service{s.Service}
	for _, cp := range data {
		users = append(users, catalog.Users(cp)...)
	}

	return slices.ContainsFunc(s.tx.Nodes(), func(n *store.Node) bool {
		isActive := swarm.NodeAvailability(n.Availability) == swarm.NodeAvailabilityActive
		isRuledOut := slices.ContainsFunc(users, func(svc *store.Service) bool { return !placement.Fits(svc.Spec, n) })
		return n.Id != data[0].Node && isActive && !isRuledOut
	})
}

// standbyAdvice says how all data of a task gets a standby copy. The most important comes first in data.
func (s service) standbyAdvice(data []*volumes.Copy) string {
	var folders, named []string
	for _, cp := range data {
		if path.IsAbs(cp.Name) {
			folders = append(folders, cp.Name)
		} else if isNamedVolume(cp.Name) {
			named = append(named, cp.Name)
		}
	}

	switch {
	case len(folders) > 0:
		// No standby copy helps while a folder holds the task, and a volume in its place does not get its files.
		return fmt.Sprintf("stop the service, copy each folder (%s) into a named volume, and only then mount that, with a standby copy: see %s", strings.Join(folders, ", "), folderGuide)
	case len(named) > 0 && len(s.nodeIDs) == 1:
		// The task's other volumes are copied with it.
		return fmt.Sprintf("add %s to volume %s", standbySetting, named[0])
	case !volumes.WaitsForAnonymous(s.Spec):
		// With several replicas, a named volume would start empty. A deploy alone would keep replicas that were added by hand.
		return fmt.Sprintf(`save any files of the other replicas, run "skein scale %s=1", which keeps this volume, `+
			`and have "replicas: 1" in the file. "skein status" then has the next step`, s.Spec.Name)
	}
	return fmt.Sprintf("mount a new named volume at %s, which takes over the files, and add %s to it", data[0].PathIn(s.Spec), standbySetting)
}

// unsharedRisks is for a service that was scaled up: it may run on without a node, but not on the files of its first replica.
// It leaves out the nodes that have a risk already.
func (s service) unsharedRisks(known []nodeRisk) (risks []nodeRisk) {
	for _, cp := range volumes.Open(s.tx, nil).HoldingSinceSingle(s.Service) {
		for t := range s.runningTasks {
			isOfNode := func(r nodeRisk) bool { return r.nodeID == t.NodeID }
			if t.Slot != cp.SlotOf(s.Service) || slices.ContainsFunc(slices.Concat(known, risks), isOfNode) {
				continue
			}

			if risk, _ := s.tieOf(t, hostname(s.tx.Node(t.NodeID))); risk != nil {
				risk.Slot = t.Slot
				risk.Text += ". The other replicas do not have its files"
				risks = append(risks, nodeRisk{*risk, t.NodeID})
			}
		}
	}
	return risks
}

// pathsLeftBehind returns health.Survival.StartsEmpty.
func (s service) pathsLeftBehind() (paths []string) {
	catalog := volumes.Open(s.tx, placement.Fits)
	data := catalog.Unnamed(s.Spec)
	for _, need := range volumes.NeedsIn(s.tx, s.Service, s.Spec, 1) {
		data = append(data, catalog.Data(need.Name)...)
	}

	for _, cp := range data {
		// A database such as Redis has data before it first saves it. Nobody misses /tmp.
		mountPath := cp.PathIn(s.Spec)
		hasData := cp.HasDatabaseOf(s.Spec) || !catalog.IsUnwritten(cp) && !volume.IsCachePath(mountPath)
		if !hasData || slices.Contains(paths, mountPath) {
			continue
		}

		// A task that stays with some of its data waits for all of it, or finds all of it in the standby copy.
		leaves := func(t *store.Task) bool {
			return t.NodeID == cp.Node && t.Slot != 0 && t.Live() && !catalog.Stays(s.Service, t)
		}
		if slices.ContainsFunc(s.tx.TasksBySlot(s.Id, cp.SlotOf(s.Service), ""), leaves) {
			paths = append(paths, mountPath)
		}
	}
	return paths
}
