package diagnose

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
)

// Advice on writable paths outside any project, such as the folder of a volume with o=bind.

const (
	volumeHomeLabel  = setting.Prefix + "volume.home"
	volumeGroupLabel = setting.Prefix + "volume.group"
)

func isOutsidePath(v volume.Volume) bool { return v.Kind == volume.Bind && !v.Folder }

// withUnpinning adds to the fix for a node that takes no tasks the ways out of the first such path that holds one there.
// If services are named, only their paths count: the command would otherwise part another app from its data.
func (c *cluster) withUnpinning(fix Fix, n swarm.Node, services []string) Fix {
	isNamed := func(user string) bool { return slices.Contains(services, user) }
	holdsTask := func(cp volume.Copy) bool {
		isRelevant := len(services) == 0 || slices.ContainsFunc(cp.Users, isNamed)
		return cp.NodeID == n.ID && cp.Bound && isRelevant
	}

	for _, v := range c.volumes() {
		if isOutsidePath(v) && slices.ContainsFunc(v.Copies, holdsTask) {
			forget := volume.AdviceToForget(v.Name, c.ref(n), n.Status.State != swarm.NodeStateReady)
			return fix.WithNote("%s keeps its tasks on %s even if they write nothing. %s. %s.", v.Name, hostname(n), volume.AdviceToUnpin, forget)
		}
	}
	return fix
}

// dataElsewhere explains a task whose node lacks a path that has data on other nodes. Creating the path would split that data.
func (s *service) dataElsewhere(t api.Task, path string) (_ Finding, found bool) {
	isGlobal := t.Slot == 0
	wantsOwnCopies := isGlobal || s.Spec.Labels[volumeHomeLabel] != "" && s.Spec.Labels[volumeGroupLabel] == ""
	writesPath := func(m mount.Mount) bool { return volume.StorageOf(m).DataPath() == path }
	if wantsOwnCopies || !slices.ContainsFunc(orZero(t.Spec.ContainerSpec).Mounts, writesPath) {
		return Finding{}, false
	}

	var holders []string
	for _, v := range s.volumes() {
		for _, cp := range v.Copies {
			isUnused := (cp.Empty || cp.Unwritten) && len(cp.Users) == 0
			hasData := cp.State != volume.Spare && !isUnused
			if v.Name == path && cp.NodeID != t.NodeID && hasData {
				holders = append(holders, cp.Node)
			}
		}
	}
	if len(holders) == 0 {
		return Finding{}, false
	}

	// A volume group would wait until a person has chosen one of several copies.
	host := s.hostOf(t.NodeID)
	fix := s.update("--constraint-add {}", "node.hostname!="+host)
	if len(holders) == 1 {
		fix = s.update("--label-add {}", volumeGroupLabel+"="+s.Spec.Name)
	}
	fix = fix.WithNote("The replicas then run where the data is. Creating the path on %s would split the data.", host)
	return problem("bind-source", fix, "%s does not exist on node %s, and its data is on %s", path, host, strings.Join(holders, ", ")), true
}
