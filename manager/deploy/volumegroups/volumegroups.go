// Package volumegroups finds the services of a Compose project that share local volumes, and has them run on one node. Elsewhere each would
// get an empty volume of the same name. Used by manager/deploy.
package volumegroups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/store"
)

// group is services that are connected by shared volumes, directly or through others.
type group struct {
	volumes []string
	members []*swarm.ServiceSpec
}

// Assign gives the specs of each group store.LabelVolumeGroup and equal constraints. deployed returns the stored spec of a service, or nil;
// level is the cluster's feature level. It returns a warning for each group that it must leave apart.
func Assign(specs []*swarm.ServiceSpec, deployed func(name string) *swarm.ServiceSpec, level uint32) (warnings []string) {
	for _, g := range find(specs) {
		why := cmp.Or(g.wantedApart(), g.deployedApart(deployed))
		if level < api.LevelVolumeGroups {
			why = fmt.Sprintf("keeping them together needs feature level %d: %s", api.LevelVolumeGroups, api.LevelAdvice)
		}
		if why != "" {
			warnings = append(warnings, fmt.Sprintf("each node has its own volume %s, and the services that name it may run on several: %s", strings.Join(g.volumes, ", "), why))
			continue
		}
		all := g.strictest()
		for _, s := range g.members {
			s.Labels[store.LabelVolumeGroup] = g.volumes[0]
			if p := placementOf(s); len(p.Constraints) < len(all) { // whichever starts first chooses the node
				p.Constraints, s.TaskTemplate.Placement = all, &p
			}
		}
	}
	return warnings
}

func find(specs []*swarm.ServiceSpec) (groups []group) {
	users, taken := sharedVolumes(specs), map[*swarm.ServiceSpec]bool{}
	for _, first := range slices.Sorted(maps.Keys(users)) {
		var g group
		for next := []string{first}; len(next) > 0; next = next[1:] {
			if users[next[0]] != nil {
				g.volumes = append(g.volumes, next[0])
			}
			for _, s := range users[next[0]] {
				if !taken[s] {
					taken[s], g.members, next = true, append(g.members, s), append(next, store.LocalVolumes(s)...)
				}
			}
			delete(users, next[0])
		}
		if g.members != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

// sharedVolumes returns the users of each volume that one service writes to and another mounts.
func sharedVolumes(specs []*swarm.ServiceSpec) map[string][]*swarm.ServiceSpec {
	users, written := map[string][]*swarm.ServiceSpec{}, map[string]bool{}
	for _, s := range specs {
		chosen := s.Labels[store.LabelVolumeGroup] != "" || s.Labels[store.LabelVolumeHome] != ""
		if chosen || s.Labels[project.LabelReader] != project.ReaderCompose || s.Mode.Global != nil || s.Mode.GlobalJob != nil {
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
		return len(by) < 2 || !written[v] || strings.Contains(v, "{{")
	})
	return users
}

// wantedApart says what in the specs asks for several nodes, if anything.
func (g group) wantedApart() string {
	all := g.strictest()
	for _, s := range g.members {
		p := placementOf(s)
		if slices.ContainsFunc(p.Constraints, func(c string) bool { return !slices.Contains(all, c) }) {
			return "their constraints differ: give them the same, or use NFS"
		}
		hostPort := s.EndpointSpec != nil && slices.ContainsFunc(s.EndpointSpec.Ports, func(p swarm.PortConfig) bool {
			return p.PublishMode == swarm.PortConfigPublishModeHost && p.PublishedPort != 0
		})
		if several(s) && (p.MaxReplicas > 0 || len(p.Preferences) > 0 || hostPort) {
			return "the placement or a port of " + s.Name + " spreads its replicas: remove that, or use NFS"
		}
	}
	return ""
}

// deployedApart says so if the volumes may have several copies already. Nobody but the user can tell which one counts.
func (g group) deployedApart(deployed func(string) *swarm.ServiceSpec) string {
	groups := map[string]string{} // by volume: the group of its deployed users
	for _, s := range g.members {
		have := deployed(s.Name)
		if have == nil {
			continue
		}
		name := have.Labels[store.LabelVolumeGroup]
		for _, v := range store.LocalVolumes(have) {
			if other, shared := groups[v]; name == "" && (several(have) || shared && other == "") {
				return "they were deployed that way: keep one copy with \"skein volume mv\", and give them the label " + store.LabelVolumeGroup
			}
			groups[v] = name
		}
	}
	return ""
}

// strictest returns the longest of the members' constraints.
func (g group) strictest() (all []string) {
	for _, s := range g.members {
		if own := placementOf(s).Constraints; len(own) > len(all) {
			all = own
		}
	}
	return all
}

// several reports whether a service may have more than one replica.
func several(s *swarm.ServiceSpec) bool {
	r := s.Mode.Replicated
	return load.Autoscaled(s) || r != nil && r.Replicas != nil && *r.Replicas > 1
}

func placementOf(s *swarm.ServiceSpec) swarm.Placement {
	return *cmp.Or(s.TaskTemplate.Placement, &swarm.Placement{})
}
