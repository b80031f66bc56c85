package apps

import (
	"slices"
	"time"

	"skein/manager/api/health"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/standbys"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// judgeVolumes finds data that is split or lacks its standby. A volume that is out of reach shows in the tasks that wait for it.
func judgeVolumes(tx store.ReadTx, byName map[string]*verdict) {
	problems := map[string]string{}
	for _, s := range standbys.Statuses(tx, time.Now()) {
		problems[s.Volume] = s.Problem
	}
	for _, vol := range volumes.Open(tx, placement.Fits).List() {
		if vol.Split {
			problems[vol.Name] = "its data is split: tasks on different nodes write to copies of their own"
		}
		for _, cp := range vol.Copies {
			for _, user := range cp.Users {
				if v := byName[user]; v != nil && problems[vol.Name] != "" {
					v.add(health.Degraded, health.Volume, "volume %s: %s", vol.Name, problems[vol.Name])
				}
			}
		}
	}
}

func judgeBackups(tx store.ReadTx, byName map[string]*verdict, now time.Time) {
	for _, s := range backups.Statuses(tx, now) {
		v := byName[s.Service]
		if v == nil {
			continue
		}
		v.backups = append(v.backups, s.Last)
		if s.Problem != "" {
			v.add(health.Degraded, health.Backup, "backup of volume %s: %s", s.Name, s.Problem)
		}
	}
}

func oldest(times []time.Time) time.Time {
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
