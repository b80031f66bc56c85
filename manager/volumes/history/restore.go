package history

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// Restore is a request to bring volumes back from backups.
type Restore struct {
	Volumes []string
	// Allows reports whether the request may take a backup.
	Allows func(volume.Point) bool
	// Together takes along the volumes that were saved with a named one. Only leaves them as they are.
	Together, Only bool
	// As makes a new volume of the one that is named, so nothing is replaced.
	As bool
	// Chosen is set if a person has named the time of the backup.
	Chosen bool
	// Gathered: the volumes were not named one by one, so one without a backup is no mistake.
	Gathered bool
	// Missing restores only volumes that have no usable copy.
	Missing bool
}

// PlanRestore returns a plan for each set of volumes that were saved together. It goes by what the backups say.
func (h History) PlanRestore(r Restore) []volume.Plan {
	var plans []volume.Plan
	var planned []string
	left := slices.Clone(r.Volumes)
	for len(left) > 0 {
		from, found := h.Newest(left, r)
		if !found {
			break
		}
		plan := h.planOneRestore(from, r, planned)
		plans = append(plans, plan)
		planned = append(planned, plan.Volumes...)
		left = slices.DeleteFunc(left, func(name string) bool { return from.Has(name) })
	}
	anyFound := len(plans) > 0
	for _, name := range left {
		plan := volume.Plan{Action: volume.Restore, Volumes: []string{name}}
		if r.Gathered && anyFound && h.InOrder(name) {
			plan.Skipped = "it has no such backup"
		} else {
			plan.Refusal = fmt.Sprintf(`there is no such backup of %s: see "skein volume history %s"`, name, shellquote.Word(name))
		}
		plans = append(plans, plan)
	}
	return plans
}

// Newest returns the newest backup of any of some volumes that a request allows.
func (h History) Newest(names []string, r Restore) (_ volume.Point, found bool) {
	needsAllMembers := !r.Only && !r.As
	for _, p := range h.Of(names...) {
		isWholeEnough := p.Missing == 0 || !needsAllMembers
		if p.IsBackup() && r.Allows(p) && isWholeEnough {
			return p, true
		}
	}
	return volume.Point{}, false
}

// planOneRestore plans the restore of one backup. planned are the volumes that newer backups restore.
func (h History) planOneRestore(from volume.Point, r Restore, planned []string) volume.Plan {
	var named, others, taken []string
	for _, name := range from.Names() {
		switch {
		case slices.Contains(planned, name):
			taken = append(taken, name)
		case slices.Contains(r.Volumes, name):
			named = append(named, name)
		case !volume.IsUnnamedName(name): // A person cannot be expected to name an anonymous volume, which belongs to the others.
			others = append(others, name)
		}
	}
	shrinkage := h.Shrinkage(from)
	if r.Only || r.As {
		from.Members = slices.DeleteFunc(slices.Clone(from.Members), func(m volume.Member) bool { return !slices.Contains(named, m.Name) })
	}
	plan := h.newPlan(volume.Restore, from)
	plan.Room = max(0, from.Size())
	if shrinkage != "" && from.Verified == "" {
		plan.Notes = append(plan.Notes, "the backup has shrunk sharply: "+shrinkage)
	}
	if r.As {
		plan.Newer, plan.Diverged = nil, nil
		return plan
	}
	plan.Loss = h.lossOfRestore(from)
	if unsaved := h.usedWith(from); len(unsaved) > 0 && !r.Only {
		plan.Notes = append(plan.Notes, "the same tasks also use "+strings.Join(unsaved, ", ")+", which this backup does not have")
	}
	rival, hasRival := h.rivalOf(from, plan.Diverged, r)
	switch {
	case r.Missing && h.allInOrder(named):
		return h.planLeaving(from, named)
	case hasRival:
		plan.Refusal = fmt.Sprintf("it has backups of different data, as after a reset, and the newer one may not be the one you want: choose one with --at %s or --at %s",
			volume.ExactTime(from.Time), volume.ExactTime(rival.Time))
	case r.Only && len(others)+len(taken) > 0:
		apart := strings.Join(slices.Concat(others, taken), ", ")
		plan.Notes = append(plan.Notes, apart+", which was saved with it, will be at a different point in time")
	case len(taken) > 0:
		plan.Volumes = named
		plan.Refusal = fmt.Sprintf("it was last saved together with %s, which has a newer backup: add --at %s for both, or --only to restore them to different points in time",
			strings.Join(taken, ", "), volume.ExactTime(from.Time))
	case len(others) > 0 && !r.Together:
		plan.Volumes = named
		plan.Refusal = fmt.Sprintf("%s also has %s, and the app may not start on volumes from different points in time: add --together to restore all, or --only for just %s",
			from, strings.Join(others, ", "), strings.Join(named, ", "))
	}
	return plan
}

// planLeaving is for volumes that are in order. They are not replaced unless a person names them.
func (h History) planLeaving(newest volume.Point, names []string) volume.Plan {
	plan := volume.Plan{Action: volume.Restore, Volumes: names}
	switch {
	case h.isOfLiveData(newest):
		plan.Skipped = "its data is healthy; to go back in time, name it or add --at"
	case newest.Kind == volume.DumpPoint: // A person may have loaded it by hand.
		plan.Skipped = fmt.Sprintf("it has started empty; to load its dump, name it and add --at %s", volume.ExactTime(newest.Time))
	default:
		plan.Refusal = fmt.Sprintf("it is in use, but with other data than %s has: to replace that, name the volume", newest)
	}
	return plan
}

// isOfLiveData reports whether a point is of the data that a live copy has, or had until it was lost.
func (h History) isOfLiveData(p volume.Point) bool {
	return slices.ContainsFunc(h.Of(p.Names()...).ofKind(volume.LivePoint), func(live volume.Point) bool { return !diverged(live, p) })
}

// rivalOf returns a backup of other data than from has, if nothing but their times speaks for from.
func (h History) rivalOf(from volume.Point, others []volume.Point, r Restore) (_ volume.Point, found bool) {
	i := slices.IndexFunc(others, func(p volume.Point) bool { return p.IsBackup() && r.Allows(p) })
	if i < 0 || r.Chosen || h.isOfLiveData(from) {
		return volume.Point{}, false
	}
	return others[i], true
}

// usedWith returns the named volumes that tasks use together with those of a backup, and that are not in it.
func (h History) usedWith(from volume.Point) (names []string) {
	for _, live := range h.Of(from.Names()...).ofKind(volume.LivePoint) {
		names = append(names, live.Names()...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return from.Has(name) || volume.IsUnnamedName(name) })
}

// InOrder reports whether a volume has data, and all of it is usable now.
func (h History) InOrder(name string) bool {
	live := h.Of(name).ofKind(volume.LivePoint)
	return len(live) > 0 && !slices.ContainsFunc(live, func(p volume.Point) bool { return p.State != volume.Ready })
}

func (h History) allInOrder(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !h.InOrder(name) })
}

func (h History) lossOfRestore(from volume.Point) string {
	live := h.Of(from.Names()...).ofKind(volume.LivePoint)
	live = live.where(func(p volume.Point) bool { return p.State != volume.New })
	if len(live) == 0 {
		return ""
	}
	missed := "what was written after " + volume.ExactTime(from.Time)
	if diverged(live[0], from) {
		missed = "the current data, which was recreated or reset since,"
	}
	if live[0].State == volume.Ready {
		return missed + " is not in the backup, but stays in a spare volume"
	}
	return fmt.Sprintf("%s is not in the backup, and %s is %s", missed, live[0], live[0].State)
}
