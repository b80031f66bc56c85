package diagnose

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// checkBackupRoom finds volumes with a backup whose second copy does not fit on their node, or soon will not.
func (c *cluster) checkBackupRoom() []Finding {
	snapshots := volumesBySnapshot(c.backups())
	if len(snapshots) == 0 {
		return nil
	}
	return each(c.nodes, func(n swarm.Node) (found []Finding) {
		disks := c.report(n.ID).Disks
		if len(disks) == 0 || disks[0].Bytes.Total == 0 {
			return nil
		}
		disk := disks[0] // of the state directory, where snapshots are made
		free, total := int64(disk.Bytes.Free), int64(disk.Bytes.Total)
		room := max(0, free-backup.KeptFree(total, int64(disk.Reserve)))

		// Measuring looks at every file. It is needless if all that the disk holds would fit again, and no data can lie on another.
		volumes := c.volumes()
		hasFolder := slices.ContainsFunc(volumes, func(v volume.Volume) bool {
			return v.Folder && slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.NodeID == n.ID })
		})
		if hasFolder || outgrows(total-free, room) {
			var measured []volume.Volume
			if c.get(volume.Path+"?measure=1&node="+n.ID, &measured) == nil { // Otherwise the last known sizes must do.
				volumes = measured
			}
		}
		for _, key := range slices.Sorted(maps.Keys(snapshots)) {
			names := snapshots[key]
			if size := sizeOnNode(volumes, names, n.ID); outgrows(size, room) {
				found = append(found, about("node "+hostname(n), lackOfRoom(names, size, room))...)
			}
		}
		return found
	})
}

// outgrows reports whether data would no longer fit after growing by a tenth, which also takes that much of the room.
func outgrows(size, room int64) bool { return size+size/10 > room-size/10 }

// volumesBySnapshot groups the names of the volumes that are copied at the same moment. A dump needs no copy.
func volumesBySnapshot(statuses []backup.Status) map[string][]string {
	groups := map[string][]string{}
	for _, s := range statuses {
		if s.Kind == backup.Volume {
			key := strings.Join([]string{s.Service, s.Target, s.Schedule}, "\n")
			groups[key] = append(groups[key], s.Name)
		}
	}
	return groups
}

func sizeOnNode(volumes []volume.Volume, names []string, node string) (size int64) {
	for _, v := range volumes {
		for _, cp := range v.Copies {
			if cp.NodeID == node && len(cp.Users) > 0 && slices.Contains(names, v.Name) {
				size += max(0, cp.Size)
			}
		}
	}
	return size
}

func lackOfRoom(names []string, size, room int64) Finding {
	verdict := "will soon not fit"
	if size > room {
		verdict = "does not fit"
	}
	fix := Fix{}.WithNote("Make room, or enlarge the disk. A restore or a verification needs that room, or another node. " +
		"Without it, a backup from ext4 reads older files in place, and fails if one of them changes meanwhile.")
	return advice("backup-room", fix, "a second copy of %s %s: it takes %s, and the disk has room for %s",
		strings.Join(names, ", "), verdict, printable.Bytes(size), printable.Bytes(room))
}
