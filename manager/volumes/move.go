package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/memberset"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// The move of volumes that no task has. For those that are in use, see handover.go.

// Source returns the node that a move takes volumes from: the one that is named, else the one where services use the first, else the one that
// was asked if it has that, else the one that has it.
func (c *Catalog) Source(r *api.VolumeMoveRequest) (*store.Node, error) {
	if r.From != "" {
		return c.tx.FindNode(r.From)
	}
	name := r.Volumes[0]
	data := slices.DeleteFunc(c.Data(name), func(cp *Copy) bool { return c.tx.Node(cp.Node) == nil })
	if used := c.inUse(data); len(used) > 0 {
		data = used
	} else if homes := c.homesOf(name); homes != nil {
		data = homes
	} else if len(data) == 0 || slices.Contains(nodesOf(data), r.Here) {
		return c.tx.FindNode(r.Here)
	}
	if len(data) > 1 {
		return nil, errkind.Invalid("volume %s is on the %s: name one with --from", name, c.hosts(data))
	}
	return c.tx.FindNode(data[0].Node)
}

// AnonymousLeftBehind returns the anonymous volumes that a move must take along, because their replicas follow the volumes that it names.
// An image may keep all its data in one, and would start empty on the other node.
func (c *Catalog) AnonymousLeftBehind(m *api.VolumeMove) (names []string) {
	c.eachReplicaMoved(m, func(service string, slot uint64) {
		for _, cp := range c.loadAll(copies.Names(c.tx, volume.UnnamedPrefix(service, slot))) {
			ofReplica := cp.Kind == volume.Unnamed && slices.Contains(cp.Users[service], slot)
			onSource := cp.Node == m.FromNode && cp.State == volume.Ready
			if ofReplica && onSource && !slices.Contains(m.Volumes, cp.Name) {
				names = append(names, cp.Name)
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// movesAlong reports whether a copy has the files of a lone Redis that does not wait for them. Its keys may be a queue, so a person who
// asks for a node's data to move means them too. An unwritten copy counts, because Redis saves when it stops.
func (c *Catalog) movesAlong(cp *Copy) bool {
	if cp.Kind != volume.Unnamed || cp.State != volume.Ready || cp.target() != volume.CacheDirectory || c.IsBound(cp) {
		return false
	}

	for _, svc := range c.Users(cp) {
		server, saves := volume.ServerOf(containerOf(svc.Spec), volume.Program{})
		// A member gets its keys from the others, and a move would stop it out of its turn.
		isLone := isSingle(svc.Spec) && c.isAlone(svc, cp.SlotOf(svc)) && svc.Spec.Labels[memberset.Label] == ""
		if saves && server.Product == knowndb.Redis && isLone && !roams(svc) && !c.isAbandoned(svc, cp) {
			return true
		}
	}
	return false
}

// eachReplicaMoved calls f for each replica that a move sends to another node, also if its service was removed and may be deployed again.
func (c *Catalog) eachReplicaMoved(m *api.VolumeMove, f func(service string, slot uint64)) {
	for _, name := range m.Volumes {
		cp := c.On(name, m.FromNode)
		if cp == nil {
			continue
		}
		for _, service := range slices.Sorted(maps.Keys(cp.Users)) {
			if svc := c.tx.ServiceByName(service); svc != nil && (roams(svc) || !c.mounts(svc, cp)) {
				continue
			}
			for _, slot := range cp.Users[service] {
				if slot != 0 { // The task of a global service stays on its node.
					f(service, slot)
				}
			}
		}
	}
}

// checkAnonymousStayWithReplica refuses a move that would part a replica from its anonymous volumes. Its tasks would not wait for them.
func (c *Catalog) checkAnonymousStayWithReplica(m *api.VolumeMove) error {
	if left := c.AnonymousLeftBehind(m); len(left) > 0 {
		return errkind.Conflict("the tasks of volume %s would start without their anonymous volumes: name %s in the same command", m.Volumes[0], strings.Join(left, " and "))
	}
	var err error
	for _, name := range m.Volumes {
		if cp := c.On(name, m.FromNode); cp == nil || cp.Kind != volume.Unnamed {
			continue
		}
		c.eachReplicaMoved(&api.VolumeMove{Volumes: []string{name}, FromNode: m.FromNode}, func(service string, slot uint64) {
			if stays := c.namedLeftBehind(m, service, slot); stays != "" {
				err = errkind.Conflict("%s.%d would stay with volume %s, and start without its anonymous volume %s: name both in the same command", service, slot, stays, name)
			}
		})
	}
	return err
}

// namedLeftBehind returns a named volume or a written folder of a replica that a move leaves on its node, "" if there is none.
func (c *Catalog) namedLeftBehind(m *api.VolumeMove, service string, slot uint64) string {
	svc := c.tx.ServiceByName(service)
	if svc == nil {
		return ""
	}
	for _, need := range Needs(svc.Spec, svc.Id, slot) {
		cp := c.On(need.Name, m.FromNode)
		if cp == nil || !cp.counts() || slices.Contains(m.Volumes, need.Name) {
			continue
		}
		if need.Kind == volume.Named || c.IsFolder(need.Name) && !c.IsUnwritten(cp) {
			return need.Name
		}
	}
	return ""
}

// wholeMove returns the volumes of a move, and after them those that their replicas cannot leave behind.
func (c *Catalog) wholeMove(m *api.VolumeMove) []string {
	whole := &api.VolumeMove{Volumes: slices.Clone(m.Volumes), FromNode: m.FromNode}
	for known := 0; known < len(whole.Volumes); {
		known = len(whole.Volumes)
		c.eachReplicaMoved(whole, func(service string, slot uint64) {
			if stays := c.namedLeftBehind(whole, service, slot); stays != "" {
				whole.Volumes = append(whole.Volumes, stays)
			}
		})
	}
	return whole.Volumes
}

// wholeMoveCommand returns the command to run in place of a move that names too few volumes.
func (c *Catalog) wholeMoveCommand(m *api.VolumeMove) string {
	option := "--from " + shellquote.Word(c.tx.Node(m.FromNode).GetHostname())
	var quoted []string
	for _, name := range c.wholeMove(m) {
		quoted = append(quoted, shellquote.Word(name))
		if cp := c.On(name, m.FromNode); cp != nil && len(c.tasksOn(cp)) > 0 {
			option = "--live"
		}
	}
	return fmt.Sprintf("skein volume mv %s %s %s", option, strings.Join(quoted, " "), shellquote.Word(c.tx.Node(m.ToNode).GetHostname()))
}

// Move records that the caller has copied volumes to another node. It is refused while a task has one of them.
func (c *Catalog) Move(m *api.VolumeMove) error {
	if err := cmp.Or(CheckNotTooOld(c.tx.Node(m.FromNode)), CheckNotTooOld(c.tx.Node(m.ToNode))); err != nil {
		return err
	}
	if err := c.tx.CheckVolumeMove(m); err != nil {
		if len(c.wholeMove(m)) > len(m.Volumes) {
			return fmt.Errorf("%w: %s", err, c.wholeMoveCommand(m))
		}
		return err
	}
	if err := c.CheckFoldersMove(m); err != nil {
		return err
	}
	if err := c.checkAnonymousStayWithReplica(m); err != nil {
		return err
	}
	c.more = append(c.more, &api.Change{Kind: &api.Change_MoveVolumes{MoveVolumes: m}})
	for _, name := range m.Volumes {
		cp := c.On(name, m.FromNode)
		if cp == nil || cp.State == volume.Spare {
			continue
		}
		if cp.State != volume.Ready {
			return errkind.Conflict("%s", c.Why(cp))
		}
		if tasks := c.tasksOn(cp); len(tasks) > 0 {
			service := c.tx.Service(tasks[0].ServiceID).Name
			return errkind.Conflict(`%s.%d has the volume and has not ended: add --live, or stop it with "docker service scale %[1]s=0", `+
				"and scale it up again when the volume has moved", service, tasks[0].Slot)
		}
		// The target may have reported what was just sent there, as a spare.
		if there := c.On(name, m.ToNode); there != nil && !there.counts() {
			c.drop(there)
		}
		continuesFrom := cp.ContinuesFrom()
		c.replace(name, []*Copy{cp}, c.tx.Node(m.ToNode), volume.Ready)
		moved := c.On(name, m.ToNode)
		moved.Moved = Moved{From: continuesFrom, To: moved.Stamp}
		moved.Size = cp.Size
		moved.Empty = cp.Empty
		c.put(moved)
	}
	return nil
}
