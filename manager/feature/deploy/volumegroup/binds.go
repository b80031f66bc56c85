package volumegroup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// SharedBinds returns the users of each path that a service writes data to, and that another service or replica binds, or a path in or above it.
func SharedBinds(specs []*swarm.ServiceSpec) map[string][]*swarm.ServiceSpec {
	specs = slices.DeleteFunc(slices.Clone(specs), func(s *swarm.ServiceSpec) bool { return !mayJoin(s) })
	users := map[string][]*swarm.ServiceSpec{}
	for _, writer := range specs {
		for _, m := range writer.TaskTemplate.ContainerSpec.Mounts {
			path := volume.DataBind(m)
			if _, known := users[path]; known || path == "" || strings.Contains(path, "{{") {
				continue
			}
			users[path] = slices.DeleteFunc(slices.Clone(specs), func(s *swarm.ServiceSpec) bool { return !Sees(s, path) })
		}
	}
	maps.DeleteFunc(users, func(_ string, by []*swarm.ServiceSpec) bool { return len(by) == 1 && !several(by[0]) })
	return users
}

// sharedBoundFolders is SharedBinds for the folders of volumes with o=bind. They make no group, even inside the project: its label would
// make an unchanged file a change.
func sharedBoundFolders(specs []*swarm.ServiceSpec) map[string][]*swarm.ServiceSpec {
	users := map[string][]*swarm.ServiceSpec{}
	isWritten := map[string]bool{}
	for _, s := range specs {
		if !mayJoin(s) {
			continue
		}
		for _, m := range s.TaskTemplate.ContainerSpec.Mounts {
			if folder := volume.BoundFolder(m); folder != "" {
				isWritten[folder] = true
			}
			if path := volume.StorageOf(m).Path; !slices.Contains(users[path], s) {
				users[path] = append(users[path], s)
			}
		}
	}

	maps.DeleteFunc(users, func(path string, by []*swarm.ServiceSpec) bool {
		return !isWritten[path] || len(by) == 1 && !several(by[0])
	})
	return users
}

// Sees reports whether a service binds a path, or one in or above it. The whole node, as a monitor binds it, does not count.
func Sees(s *swarm.ServiceSpec, path string) bool {
	return slices.ContainsFunc(s.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool {
		return m.Type == mount.TypeBind && m.Source != "/" && (project.Within(m.Source, path) || project.Within(path, m.Source))
	})
}

// bindWarnings names the paths outside the project whose readers may run on another node than their writers. Writers follow the first
// one's claim, but a service that only reads a path, or binds another in or above it, claims none.
func bindWarnings(binds map[string][]*swarm.ServiceSpec) (warnings []string) {
	for _, path := range slices.Sorted(maps.Keys(binds)) {
		users, first := binds[path], binds[path][0]
		apart := func(s *swarm.ServiceSpec) bool {
			group, constraints := s.Labels[store.LabelVolumeGroup], placementOf(s).Constraints
			chosen := slices.ContainsFunc(constraints, func(c string) bool { return !strings.HasPrefix(c, "node.platform.") })
			return (group == "" || group != first.Labels[store.LabelVolumeGroup]) && (!chosen || !slices.Equal(constraints, placementOf(first).Constraints))
		}
		claimsNothing := func(s *swarm.ServiceSpec) bool {
			return !slices.ContainsFunc(s.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool { return volume.StorageOf(m).DataPath() == path })
		}
		if !slices.ContainsFunc(users, claimsNothing) || !slices.ContainsFunc(users, apart) {
			continue
		}
		var names []string
		for _, s := range users {
			names = append(names, s.Name)
		}
		warnings = append(warnings, fmt.Sprintf("tasks of %.500s may not see the same files in %s, since each node has its own: to run them on one node, give them the same label %s. "+
			"If the path is a network file system, set %s=off", strings.Join(names, ", "), path, store.LabelVolumeGroup, store.LabelVolumeHome))
	}
	return warnings
}

// addBinders adds the nodes where members use paths that have no record, as when their tasks have started under an earlier version.
func (g Group) addBinders(tx store.ReadTx, paths []string, homes map[string]string) {
	for _, s := range g.Members {
		have := tx.ServiceByName(s.Name)
		if have == nil || !slices.ContainsFunc(paths, func(path string) bool { return Sees(have.Spec, path) }) {
			continue
		}
		for _, t := range tx.TasksByService(have.Id) {
			if t.NodeID != "" && t.Desired <= api.TaskRunning {
				homes[t.NodeID] = tx.Node(t.NodeID).GetHostname()
			}
		}
	}
}
