// Package volumegroup finds the services and replicas of a Compose project that share local volumes or paths of the project, and has
// them run on one node. Elsewhere each would get an empty one of the same name.
package volumegroup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	loadapi "skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
)

// Group is services that are connected by shared volumes, directly or through others.
type Group struct {
	Volumes []string // and paths
	Members []*swarm.ServiceSpec
}

// Assign labels the specs of each group. tx is the cluster before the deploy. It returns a warning for each group whose volumes are, or may
// come to be, on several nodes. ofProject has the bound paths that belong to the project.
func Assign(tx store.ReadTx, specs []*swarm.ServiceSpec, ofProject map[string]bool) (warnings []string) {
	shared, binds := SharedVolumes(tx, specs), SharedBinds(specs)
	for path, users := range binds {
		if ofProject[path] {
			shared[path] = users
			delete(binds, path)
		}
	}
	shareSocket(tx, specs, shared)
	inGroup := map[*swarm.ServiceSpec]bool{}
	for _, g := range Find(shared) {
		for _, s := range g.Members {
			inGroup[s] = true
		}

		why := g.WantedApart()
		if why == "" {
			nodes, grouped := g.deployed(tx)
			if len(nodes) > 1 {
				why = fmt.Sprintf("they have volumes on %s and %s: bring these to one node with \"skein volume mv\", and deploy again", nodes[0], nodes[1])
				if slices.ContainsFunc(g.Volumes, ledger.IsPath) {
					why += `. Of a path, copy the files yourself, and run "skein volume adopt PATH NODE"`
				}
			}
			if why == "" || grouped { // new tasks of a group wait for that; other stacks run as they did
				g.label()
			}
		}
		if why != "" && len(g.Members) > 1 {
			warnings = append(warnings, fmt.Sprintf("services that name volume %s may not see the same files: %s", strings.Join(g.Volumes, ", "), why))
		}
	}

	for _, s := range specs {
		if !inGroup[s] {
			groupReader(tx, s)
		}
	}
	return slices.Concat(warnings, bindWarnings(binds), bindWarnings(sharedBoundFolders(specs)))
}

func (g Group) label() {
	name, all := cmp.Or(g.chosenName(), g.ownName()), g.strictest()
	for _, s := range g.Members {
		if s.Labels[store.LabelVolumeGroup] = name; len(placementOf(s).Constraints) < len(all) {
			s.Labels[store.LabelGroupConstraints] = strings.Join(all, "\n")
		}
	}
}

// ownName is that of the first volume, or else of the first service: a path may be too long for a label.
func (g Group) ownName() string {
	if ledger.IsPath(g.Volumes[0]) {
		return g.Members[0].Name
	}
	return g.Volumes[0]
}

// chosenName returns the group that the user gave a member, if any.
func (g Group) chosenName() (name string) {
	for _, s := range g.Members {
		name = cmp.Or(name, s.Labels[store.LabelVolumeGroup])
	}
	return name
}

// Find takes the users by volume or path.
func Find(users map[string][]*swarm.ServiceSpec) (groups []Group) {
	taken, paths := map[*swarm.ServiceSpec]bool{}, map[*swarm.ServiceSpec][]string{}
	var named, binds []string // a group keeps the name of its volume when it gets a path
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if !ledger.IsPath(name) {
			named = append(named, name)
			continue
		}
		binds = append(binds, name)
		for _, s := range users[name] {
			paths[s] = append(paths[s], name)
		}
	}
	for _, first := range append(named, binds...) {
		var g Group
		for next := []string{first}; len(next) > 0; next = next[1:] {
			if users[next[0]] != nil {
				g.Volumes = append(g.Volumes, next[0])
			}
			for _, s := range users[next[0]] {
				if !taken[s] {
					taken[s], g.Members, next = true, append(g.Members, s), slices.Concat(next, store.LocalVolumes(s), paths[s])
				}
			}
			delete(users, next[0])
		}
		if g.Members != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

// SharedVolumes returns the users of each volume that a service writes to. A single one counts too, for the replicas and runs that it has or
// may get, unless it has had a copy on each node so far.
func SharedVolumes(tx store.ReadTx, specs []*swarm.ServiceSpec) map[string][]*swarm.ServiceSpec {
	users, written := map[string][]*swarm.ServiceSpec{}, map[string]bool{}
	for _, s := range specs {
		if !mayJoin(s) {
			continue
		}
		for _, v := range store.LocalVolumes(s) {
			users[v] = append(users[v], s)
		}
		for _, m := range s.TaskTemplate.ContainerSpec.Mounts {
			written[m.Source] = written[m.Source] || m.Type == mount.TypeVolume && !m.ReadOnly
		}
	}
	maps.DeleteFunc(users, func(v string, by []*swarm.ServiceSpec) bool {
		return !written[v] || strings.Contains(v, "{{") || len(by) == 1 && hasOwnCopies(tx.ServiceByName(by[0].Name), v)
	})
	return users
}

// mayJoin reports whether a service can be in a group.
func mayJoin(s *swarm.ServiceSpec) bool {
	automatic := project.ReadAsCompose(s.Labels) && s.Labels[store.LabelVolumeHome] == ""
	return (automatic || s.Labels[store.LabelVolumeGroup] != "") && s.Mode.Global == nil && s.Mode.GlobalJob == nil
}

// hasOwnCopies reports whether a service, which may be nil, mounts a volume outside of any group.
func hasOwnCopies(svc *store.Service, volume string) bool {
	return svc != nil && svc.Spec.Labels[store.LabelVolumeGroup] == "" && slices.Contains(store.LocalVolumes(svc.Spec), volume)
}

// WantedApart says what in the specs asks for several nodes, if anything.
func (g Group) WantedApart() string {
	name, all := g.chosenName(), g.strictest()
	for _, s := range g.Members {
		if cmp.Or(s.Labels[store.LabelVolumeGroup], name) != name {
			return "their labels " + store.LabelVolumeGroup + " differ: give them the same"
		}
		p := placementOf(s)
		if slices.ContainsFunc(p.Constraints, func(c string) bool { return !slices.Contains(all, c) }) {
			return "their constraints differ: give them the same, or use NFS"
		}
		if several(s) && volumes.SpreadsReplicas(s) {
			return "the placement or a port of " + s.Name + " spreads its replicas: remove that, or use NFS"
		}
	}
	return ""
}

// deployed returns the host names of the nodes where the members' volumes live, and whether a member is in a group already.
func (g Group) deployed(tx store.ReadTx) (nodes []string, grouped bool) {
	catalog, wanted, homes := volumes.Open(tx, nil), map[string]bool{}, map[string]string{}
	paths := slices.DeleteFunc(slices.Clone(g.Volumes), func(name string) bool { return !ledger.IsPath(name) })
	for _, s := range g.Members {
		for _, v := range append(store.LocalVolumes(s), paths...) {
			copies := catalog.Shared(v)
			for _, cp := range copies {
				if cp.State != volume.Conflict { // a person will keep one of these
					homes[cp.Node] = cp.Hostname
				}
			}
			wanted[v] = len(copies) == 0 // until its first task starts, a volume has a home and no record
		}
	}
	for _, s := range g.Members {
		if have := tx.ServiceByName(s.Name); have != nil {
			grouped = grouped || have.Spec.Labels[store.LabelVolumeGroup] != ""
			tx.EachVolumeHome(have.Id, func(_ uint64, volume, node string) {
				if wanted[volume] {
					homes[node] = tx.Node(node).GetHostname()
				}
			})
		}
	}
	g.addBinders(tx, slices.DeleteFunc(paths, func(path string) bool { return !wanted[path] }), homes)
	return slices.Sorted(maps.Values(homes)), grouped || g.chosenName() != ""
}

// strictest returns the longest of the members' constraints.
func (g Group) strictest() (all []string) {
	for _, s := range g.Members {
		if own := placementOf(s).Constraints; len(own) > len(all) {
			all = own
		}
	}
	return all
}

// several reports whether a service may have more than one replica.
func several(s *swarm.ServiceSpec) bool {
	r := s.Mode.Replicated
	return loadapi.Autoscaled(s) || r != nil && r.Replicas != nil && *r.Replicas > 1
}

func placementOf(s *swarm.ServiceSpec) swarm.Placement {
	return *cmp.Or(s.TaskTemplate.Placement, &swarm.Placement{})
}
