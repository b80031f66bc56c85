package history

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

// Keeping is what retention goes by.
type Keeping struct {
	Keep map[string]backup.Keep // by volume
	// LastRun is when the run began that has just saved all data in use. Data that has no backup since then is former data.
	LastRun time.Time
	Now     time.Time
}

// Retention is what becomes of the backups of some volumes.
type Retention struct {
	Remove History
	// Spared stay although newer backups would have pushed them out: the last verified one, those of former data, and both of a Shrink.
	Spared History
}

// PlanRetention applies the setting "keep" of each volume to its backups. They are counted for each identity by itself, so those of new
// data never push out those of former data. Volumes that were saved together go together, when the longest of their settings is over.
func (h History) PlanRetention(k Keeping) Retention {
	names := slices.Collect(maps.Keys(k.Keep))
	backups := h.Of(names...).where(volume.Point.IsBackup)
	shrinks := backups.Shrinks(names...)

	var plan Retention
	newer := map[string]int{} // whole backups, by line
	hasVerified := map[string]bool{}
	inUse := map[string]bool{}
	for _, p := range backups {
		line := backups.lineWith(p)
		inUse[line] = inUse[line] || !p.Time.Before(k.LastRun)
		isNewest := newer[line] == 0
		isLastVerified := p.Verified != "" && !hasVerified[line]
		isCounted := k.countCovers(p, newer[line])
		isOfShrink := slices.ContainsFunc(shrinks, func(s Shrink) bool { return samePoint(s.Before, p) || samePoint(s.After, p) })
		switch {
		case k.ageCovers(p), isCounted && inUse[line]:
			// It stays because the setting says so.
		case isCounted, isNewest, isLastVerified, isOfShrink:
			plan.Spared = append(plan.Spared, p)
		default:
			plan.Remove = append(plan.Remove, p)
		}
		if p.Missing == 0 {
			newer[line]++
			hasVerified[line] = hasVerified[line] || p.Verified != ""
		}
	}
	return plan
}

// lineWith returns the line in which a backup is counted. One that lacks members may be whole on a node that is down, so it goes only with
// the whole backups of its data.
func (h History) lineWith(p volume.Point) string {
	if p.Missing == 0 {
		return lineOf(p)
	}
	for _, whole := range h {
		if whole.Missing != 0 || whole.Node != p.Node {
			continue
		}
		if whole.Has(p.Names()...) && !diverged(whole, p) {
			return lineOf(whole)
		}
	}
	return lineOf(p)
}

func (k Keeping) ageCovers(p volume.Point) bool {
	return slices.ContainsFunc(p.Members, func(m volume.Member) bool { return k.Now.Sub(p.Time) < k.Keep[m.Name].Age })
}

// countCovers is also true for a named volume that has lost its setting, whose backups stay until a person removes them.
func (k Keeping) countCovers(p volume.Point, newer int) bool {
	return slices.ContainsFunc(p.Members, func(m volume.Member) bool {
		keep, hasSetting := k.Keep[m.Name]
		if !hasSetting {
			return !volume.IsUnnamedName(m.Name)
		}
		return newer < keep.Count
	})
}
