package store

import (
	"cmp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// A named local volume of a slot has a home: the node of the slot's first task, or the one it was moved to. The store places the slot's tasks
// nowhere else, until that node or the service is removed. Package manager/volumes knows more, and keeps homes true.

// LabelVolumeHome on a service, with the value "off", lets its tasks go to nodes where their volumes are empty, as swarm does.
const LabelVolumeHome = "skein.volume.home"

// LabelVolumeGroup on services of a stack, with equal values, keeps all their tasks on one node, so that they share their local volumes.
const LabelVolumeGroup = "skein.volume.group"

// LabelGroupConstraints has the constraints of a volume group's other members, one a line. They count when a task of this service chooses
// the group's node. A deploy writes it, because those members may not exist yet.
const LabelGroupConstraints = "io.skein.stack.group-constraints"

// homeKey names a volume of a slot.
type homeKey struct {
	service string
	slot    uint64
	volume  string
}

func compareHome(a, b homeKey) int {
	return cmp.Or(strings.Compare(a.service, b.service), cmp.Compare(a.slot, b.slot), strings.Compare(a.volume, b.volume))
}

// HomeVolumes lists the volumes of a revision that have a home: named ones of the driver local without options, which may stand for
// storage that all nodes share. Tasks of global services and of jobs have none.
func HomeVolumes(svc *Service, revision uint64) []string {
	if spec := svc.Revs[revision]; spec != nil && svc.Spec.Labels[LabelVolumeHome] != "off" {
		return homeVolumes(spec)
	}
	return nil
}

func homeVolumes(spec *swarm.ServiceSpec) []string {
	if spec.Mode.Global != nil || IsJob(spec) {
		return nil
	}
	return LocalVolumes(spec)
}

// LocalVolumes lists the named volumes of a spec that exist once on each node.
func LocalVolumes(spec *swarm.ServiceSpec) []string {
	if spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	var out []string
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		if m.Type != mount.TypeVolume || m.Source == "" || slices.Contains(out, m.Source) {
			continue
		}
		if o := m.VolumeOptions; o != nil && o.DriverConfig != nil && (len(o.DriverConfig.Options) > 0 && o.DriverConfig.Options[api.VolumeSize] == "" || (o.DriverConfig.Name != "" && o.DriverConfig.Name != "local")) {
			continue
		}
		out = append(out, m.Source)
	}
	return out
}

// VolumeHome is the node where a volume of a slot lives, empty if it lives nowhere yet.
func (v view) VolumeHome(service string, slot uint64, volume string) string {
	return v.s.home(homeKey{service, slot, volume})
}

// EachVolumeHome calls f for each volume of each slot of a service that has a home.
func (v view) EachVolumeHome(service string, f func(slot uint64, volume, node string)) {
	v.s.homes.from(homeKey{service: service}, func(k homeKey, _ string) bool {
		if node := v.s.home(k); k.service == service && node != "" {
			f(k.slot, k.volume, node)
		}
		return k.service == service
	})
}

// home is where a volume lives. One on a removed node has no home.
func (s *state) home(k homeKey) string {
	node := s.homes.get(k)
	if node != "" && s.level() >= levelVolumeMoves && s.nodes.get(node) == nil {
		return ""
	}
	return node
}

// settle gives the volumes of a slot their home on the node that its task is placed on, or refuses the node when one lives elsewhere.
func (s *state) settle(service string, slot uint64, node string, volumes []string) error {
	if s.services.get(service).Spec.Labels[LabelVolumeHome] == "off" {
		s.forgetHomes(service, slot)
		return nil
	}
	for _, volume := range volumes {
		if home := s.home(homeKey{service, slot, volume}); home != "" && home != node {
			return errkind.Conflict("volume %s of this task lives on node %s", volume, home)
		}
	}
	for _, volume := range volumes {
		if k := (homeKey{service, slot, volume}); s.home(k) == "" {
			s.homes.put(k, node)
		}
	}
	return nil
}

// forgetHomes lets the volumes of a slot, or of all slots with 0, live nowhere.
func (s *state) forgetHomes(service string, slot uint64) {
	if s.homes.tree.Len() == 0 {
		return
	}
	var gone []homeKey
	s.homes.from(homeKey{service: service, slot: slot}, func(k homeKey, _ string) bool {
		if k.service != service || (slot != 0 && k.slot != slot) {
			return false
		}
		gone = append(gone, k)
		return true
	})
	for _, k := range gone {
		s.homes.del(k)
	}
}

// CheckVolumeMove returns why volumes of services cannot live on another node now, nil if they can.
func (v view) CheckVolumeMove(m *api.VolumeMove) error {
	_, err := v.s.movable(m)
	return err
}

// moveVolumes gives volumes a home on another node.
func (s *state) moveVolumes(m *api.VolumeMove) error {
	keys, err := s.movable(m)
	for _, k := range keys {
		s.homes.put(k, m.ToNode)
	}
	if len(keys) > 0 {
		s.changedObject(KindNode, m.ToNode) // tasks that wait may have room there
	}
	return err
}

// movable lists the volumes of slots that m moves. It is refused while one of the slots has a task there, and when it would part the volumes of
// a slot, whose tasks could be placed nowhere then.
func (s *state) movable(m *api.VolumeMove) ([]homeKey, error) {
	if m.FromNode == m.ToNode || s.nodes.get(m.ToNode) == nil {
		return nil, errkind.Invalid("volumes cannot move from node %s to node %q: want another node of the cluster", m.FromNode, m.ToNode)
	}
	var keys []homeKey
	slots := map[homeKey]bool{} // without a volume
	s.homes.from(homeKey{}, func(k homeKey, home string) bool {
		if home == m.FromNode && slices.Contains(m.Volumes, k.volume) && s.services.get(k.service) != nil {
			keys = append(keys, k)
			slots[homeKey{service: k.service, slot: k.slot}] = true
		}
		return true
	})
	if len(keys) > 0 && s.level() < levelVolumeMoves {
		return nil, api.LevelTooLow("volumes of services cannot move yet: the cluster is at feature level %d, this needs %d", s.level(), levelVolumeMoves)
	}
	for _, k := range keys {
		svc := s.services.get(k.service)
		for _, other := range HomeVolumes(svc, svc.Revision) {
			if !slices.Contains(m.Volumes, other) && s.home(homeKey{k.service, k.slot, other}) == m.FromNode {
				return nil, errkind.Conflict("%s.%d has volume %s beside %s there: move them with one command", svc.Name, k.slot, other, k.volume)
			}
		}
	}
	for _, t := range s.tasks.OfNode(m.FromNode) {
		r := s.tasks.Ref(t)
		k := homeKey{service: r.ServiceID(), slot: r.Slot()}
		if r.Live() && slots[k] {
			name := s.services.get(k.service).Name
			return nil, errkind.Conflict("%s.%d has the volume and has not ended: add --live, or stop it with \"docker service scale %s=0\", and scale it up again when the volume has moved", name, k.slot, name)
		}
	}
	return keys, nil
}
