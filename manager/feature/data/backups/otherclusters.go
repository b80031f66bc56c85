package backups

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/volumes/history"
	"skein/runtime/shellquote"
)

// A target may have backups of a cluster that this one was built to replace, or of one that shares the target. Nothing tells the two cases
// apart, so such backups are always named, and never chosen.

// pointsOfOtherClusters returns the backups among the files of a target that one cluster has not made.
func pointsOfOtherClusters(files []backup.Backup, own string) (points history.History) {
	seen := map[string]bool{own: true}
	for _, f := range files {
		if seen[f.Cluster] {
			continue
		}
		seen[f.Cluster] = true
		for _, p := range pointsInTarget(files, f.Cluster, nil) {
			p.Cluster = f.Cluster
			points = append(points, p)
		}
	}
	return points
}

// passedOver returns the newest backup of some volumes from each other cluster. chosen is the backup that is taken instead, or nil.
func (s survey) passedOver(names []string, sel backup.Selection, chosen *volume.Point) (points history.History) {
	seen := map[string]bool{}
	for _, p := range s.ofOtherClusters.Of(names...) {
		if seen[p.Cluster] || p.Missing > 0 || !allows(sel, p) {
			continue
		}
		seen[p.Cluster] = true
		if chosen == nil || !continues(*chosen, p) {
			points = append(points, p)
		}
	}
	return points
}

// continues reports whether a backup is a later one of the same data as another, which this cluster has therefore restored before.
func continues(later, earlier volume.Point) bool {
	identity := earlier.Members[0].Identity
	isSameData := slices.ContainsFunc(later.Members, func(m volume.Member) bool { return m.Identity == identity })
	return identity != "" && isSameData && later.Time.After(earlier.Time)
}

// flagsFor returns the flags that select a backup of another cluster.
func (s survey) flagsFor(p volume.Point) string {
	flags := fmt.Sprintf("--cluster %s --target %s --at %s", shellquote.Word(p.Cluster), shellquote.Word(p.Target), volume.ExactTime(p.Time))
	if s.opened[p.Target].sealed(backup.Volume) { // The key of this cluster does not open it.
		flags += " --recovery-key FILE"
	}
	return flags
}

// nameOtherClusters adds to a plan the commands that restore the backups which it passes over.
func (r *restoration) nameOtherClusters(plan *volume.Plan) {
	for _, p := range r.found.passedOver(plan.Volumes, r.Selection, plan.Point) {
		words := []string{"skein backup restore", r.found.flagsFor(p)}
		switch {
		case r.As != "":
			words = append(words, "--as", shellquote.Word(r.As))
		case r.Only:
			words = append(words, "--only")
		case len(p.Members) > 1:
			words = append(words, "--together")
		}
		if r.Into != "" {
			words = append(words, "--into", shellquote.Word(r.Into))
		}
		for _, name := range plan.Volumes {
			if p.Has(name) && (r.Volumes == nil || slices.Contains(r.Volumes, name)) {
				words = append(words, shellquote.Word(name))
			}
		}
		note := fmt.Sprintf(`another cluster has left %s; if this cluster replaces that one, run "%s"`, p, strings.Join(words, " "))
		switch {
		case plan.Refusal != "":
			plan.Refusal += "; " + note
		case plan.Skipped != "":
			plan.Skipped += "; " + note
		default:
			plan.Notes = append(plan.Notes, note)
		}
	}
}
