package diagnose

import (
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// checkVolumes finds data that is split, or that is gone without anybody waiting for it yet. A service that waits says so itself.
func (c *cluster) checkVolumes() (found []Finding) {
	for _, v := range c.volumes() {
		var nodes []string
		for _, cp := range v.Copies {
			if len(cp.Users) > 0 {
				nodes = append(nodes, cp.Node)
			}
			if cp.WrittenLate {
				fix := run("skein volume adopt {} {}", v.Name, cp.Node).WithNote("Tasks then use that copy, and the present one is kept. If nothing needs it: skein volume rm --node %s %s", cp.NodeID, shellquote.Word(v.Name))
				found = append(found, about("volume "+v.Name, advice("volume", fix, "its spare on node %s has writes that were reported after its task had moved on", cp.Node))...)
			}
			if gone := slices.Contains([]volume.State{volume.Missing, volume.Lost, volume.Conflict}, cp.State); gone && !cp.Unwritten && v.Waiting == "" {
				f := advice("volume", c.replaceVolume(v).WithNote("If nothing needs it: skein volume rm --force --node %s %s", cp.NodeID, shellquote.Word(v.Name)), "its copy on node %s is in the state %s", cp.Node, cp.State)
				found = append(found, about("volume "+v.Name, f)...)
			}
		}
		if v.Problem != "" && v.Waiting == "" {
			found = append(found, about("volume "+v.Name, problem("volume", run("skein volume inspect {}", v.Name), "%s", v.Problem))...)
		}
		if v.Split {
			fix := run("skein volume adopt {} {}", v.Name, need("NODE")).WithNote("All replicas then use that node's copy; the others are kept as spares. If a copy on each node is meant, set the label skein.volume.home=on.")
			if isOutsidePath(v) {
				fix = fix.WithNote("That is reported even if nothing was written. %s.", volume.AdviceToUnpin)
			}
			found = append(found, about("volume "+v.Name, advice("volume-split", fix, "its data is split: each of %d nodes has a copy of its own", len(nodes)).With(nodes...))...)
		}
	}
	return append(found, c.checkStandbys()...)
}

func (c *cluster) replaceVolume(v volume.Volume) Fix {
	if v.Kind == volume.Cluster { // Skein has no backups of it.
		return run("skein volume inspect {}", v.Name)
	}
	if v.NewerCopy != nil {
		return run("skein volume adopt --spare {} {} {}", v.NewerCopy.Name, v.Name, v.NewerCopy.NodeID)
	}
	if v.Kind == volume.Bind && !v.Folder || slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.State == volume.Conflict }) {
		return run("skein volume adopt {} {}", v.Name, need("NODE"))
	}
	if hasStandby(v) {
		return run("skein volume failover {}", v.Name)
	}
	if c.hasBackup(v.Name) {
		return run("skein backup restore {}", v.Name)
	}
	fromFile := run("skein volume restore {} {}", v.Name, need("BACKUP"))
	if _, _, isSpare := volume.ParseKeptName(v.Name); isSpare {
		return fromFile.WithNote("BACKUP is a file.")
	}
	// The target may have backups that the cluster has no record of, as after a restore of its state.
	return fromFile.WithNote("BACKUP is a file. If the volume once had scheduled backups, run this instead: skein backup restore %s.", shellquote.Word(v.Name))
}

func (c *cluster) hasBackup(name string) bool {
	return slices.ContainsFunc(c.backups(), func(s backup.Status) bool { return s.Kind != backup.Cluster && s.Name == name && !s.Last.IsZero() })
}

// withRestores adds to the fix for a lost node what to do for the data there that has no standby copy.
func (c *cluster) withRestores(fix Fix, nodeID string) Fix {
	var saved, unsaved []string
	for _, v := range c.volumes() {
		holdsTask := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.NodeID == nodeID && cp.Bound })
		switch {
		case !holdsTask || c.hasLiveStandby(v):
		case c.hasBackup(v.Name):
			saved = append(saved, shellquote.Word(v.Name))
		default:
			unsaved = append(unsaved, v.Name)
		}
	}
	if len(saved) > 0 {
		fix = fix.WithNote("If it does not come back soon, restore its data on another node, without the writes since the last backup: skein backup restore %s.", strings.Join(saved, " "))
	}
	if len(unsaved) > 0 {
		fix = fix.WithNote("No backup of %s is on record: see docs/guides/volumes.md#a-task-waits.", strings.Join(unsaved, ", "))
	}
	return fix
}

// checkData finds the volumes that a service waits for and that only a person can replace. A node that is down or drained is another cause,
// which the tasks show. A stopped service has none, so it gets that finding here.
func (s *service) checkData() (found []Finding) {
	for _, v := range s.volumes() {
		there := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool {
			return slices.Contains(cp.Users, s.Spec.Name) && (cp.State.Usable() || cp.State == volume.Away)
		})
		broken := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool {
			return !cp.State.Usable() && cp.State != volume.Spare && cp.State != volume.Away
		})

		switch {
		case !slices.Contains(v.Waiters, s.Spec.Name):
		case broken || !there:
			found = append(found, problem("volume", s.replaceVolume(v), "%s", v.Waiting))
		case s.health().Stopped:
			f := problem("volume", Fix{}, "%s", v.Waiting) // The text names the ways out.
			f.DownNode = s.downNodeOf(v)
			found = append(found, f)
		}
	}
	return found
}
