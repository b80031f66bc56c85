package backups

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/shellquote"
)

// Restores of project folders inside each other. The archive of a folder has all files below it, so also those of an inner folder.

// comesWithOuter reports whether the files that a plan puts at its volume i are in the archive of another of its volumes, at that place.
func comesWithOuter(plan volume.Plan, i int) bool {
	saved := plan.Point.Names()
	for k, outer := range plan.Volumes {
		below := strings.TrimPrefix(plan.Volumes[i], outer)
		if volumes.IsInside(plan.Volumes[i], outer) && saved[i] == saved[k]+below {
			return true
		}
	}
	return false
}

// splitInner returns a plan with only the volumes that a node has to unpack, and the inner folders that come with those.
func splitInner(plan volume.Plan) (unpacked volume.Plan, inner []volume.Member) {
	unpacked = plan
	unpacked.Volumes = nil
	unpacked.Point = new(*plan.Point)
	unpacked.Point.Members = nil

	for i, replaced := range replacedMembers(plan) {
		if comesWithOuter(plan, i) {
			inner = append(inner, replaced)
			continue
		}
		unpacked.Volumes = append(unpacked.Volumes, plan.Volumes[i])
		unpacked.Point.Members = append(unpacked.Point.Members, plan.Point.Members[i])
	}
	return unpacked, inner
}

// planNested puts the plans of outer folders first, and has each name the inner folders that it replaces besides its own volumes.
func (r *restoration) planNested(tx store.ReadTx) {
	if r.As != "" {
		return
	}
	r.plans = outerFirst(r.plans)

	catalog := volumes.Open(tx, nil)
	var replaced []string
	for i := range r.plans {
		plan := &r.plans[i]
		if !unpacksFiles(*plan) {
			continue
		}
		unpacked, _ := splitInner(*plan)
		plan.Room = max(0, unpacked.Point.Size())

		for _, outer := range unpacked.Volumes {
			for _, inner := range innerNames(catalog, outer) {
				if !slices.Contains(plan.Volumes, inner) {
					r.noteInner(plan, outer, inner, r.plans[i+1:])
				}
				if plan.Refusal == "" {
					replaced = append(replaced, inner)
				}
			}
		}
	}

	// An inner folder without a backup of its own is neither missing nor left as it is.
	r.plans = slices.DeleteFunc(r.plans, func(plan volume.Plan) bool {
		return plan.Point == nil && slices.Contains(replaced, plan.Volumes[0]) && r.unlistedFor(plan.Volumes[0]) == nil
	})
}

func unpacksFiles(plan volume.Plan) bool {
	return plan.Point != nil && plan.Point.Kind == volume.BackupPoint && plan.Refusal == "" && plan.Skipped == ""
}

func innerNames(catalog *volumes.Catalog, outer string) (names []string) {
	for _, cp := range catalog.Data(outer) {
		for _, inner := range catalog.InnerFolders(outer, cp.Node) {
			names = append(names, inner.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// outerFirst keeps the restore of an outer folder from undoing that of an inner one. Other plans stay in their order.
func outerFirst(plans []volume.Plan) (ordered []volume.Plan) {
	for _, plan := range plans {
		isInner := func(name string) bool { return volumes.IsInsideAny(name, plan.Volumes) }
		at := slices.IndexFunc(ordered, func(earlier volume.Plan) bool { return slices.ContainsFunc(earlier.Volumes, isInner) })
		if at < 0 {
			at = len(ordered)
		}
		ordered = slices.Insert(ordered, at, plan)
	}
	return ordered
}

// noteInner says what becomes of an inner folder that is not among the volumes of a plan.
func (r *restoration) noteInner(plan *volume.Plan, outer, inner string, later []volume.Plan) {
	if slices.ContainsFunc(later, func(p volume.Plan) bool { return unpacksFiles(p) && slices.Contains(p.Volumes, inner) }) {
		plan.Notes = append(plan.Notes, fmt.Sprintf("%s is inside it, and is restored from its own backup afterwards", inner))
		return
	}
	if r.Only && r.Into == "" {
		plan.Refusal = fmt.Sprintf("%s is inside %s, and cannot be left as it is: name both, or leave out --only", inner, outer)
		return
	}

	plan.Notes = append(plan.Notes, fmt.Sprintf("%s is inside it, and is replaced too: it gets the files that this backup has there, if any", inner))
	points := r.found.Of(inner)
	if i := slices.IndexFunc(points, volume.Point.IsBackup); i >= 0 && points[i].Time.After(plan.Point.Time) {
		plan.Newer = append(plan.Newer, points[i])
		plan.Notes = append(plan.Notes, fmt.Sprintf(`%s has a newer backup: to get that, run "skein backup restore %s" afterwards`, inner, shellquote.Word(inner)))
	}
}
