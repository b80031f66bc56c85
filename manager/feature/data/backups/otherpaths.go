package backups

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/shellquote"
)

// This file is for the backups of folders that usePresentPaths could not match. They are named, and never chosen.

// selectedFolders returns the project folders that a request means, each before those inside it. Unlike jobs, that includes those which
// no task has written to, as on a cluster that was just rebuilt.
func (r *restoration) selectedFolders(tx store.ReadTx) (folders []string) {
	if r.As != "" || r.Into != "" {
		return nil
	}

	catalog := volumes.Open(tx, nil)
	for _, cp := range catalog.Readable() {
		if cp.SingleFile || !catalog.IsFolder(cp.Name) {
			continue
		}
		stack := catalog.StackOf(cp)
		isSelected := stack == r.Stack || slices.Contains(r.Volumes, cp.Name) || r.All && r.Cluster != ""
		hasSetting := StackDefaults.Get(tx, stack).Value.Policy(cp.Name).To != ""
		if isSelected && hasSetting && len(catalog.Users(cp)) > 0 {
			folders = append(folders, cp.Name)
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// hasBackupOf reports whether the request allows a backup that has a volume under its present name.
func (r *restoration) hasBackupOf(name string) bool {
	return slices.ContainsFunc(r.found.Of(name), func(p volume.Point) bool { return p.IsBackup() && allows(r.Selection, p) })
}

// unmatched is the newest backup that one cluster has made of a path.
type unmatched struct {
	path  string
	point volume.Point
}

// isUnknownFolder reports whether a backup is of a path that no stack of this cluster has.
func isUnknownFolder(catalog *volumes.Catalog, name string) bool {
	return backup.IsAbbreviated(name) || path.IsAbs(name) && !catalog.IsFolder(name)
}

// unmatchedBackups returns those of unknown folders, and those that other clusters have of the selected folders without a plan.
func (r *restoration) unmatchedBackups(catalog *volumes.Catalog, folders []string) (list []unmatched) {
	points := slices.Concat(r.found.History, r.found.ofOtherClusters)
	slices.SortStableFunc(points, func(a, b volume.Point) int { return b.Time.Compare(a.Time) })

	type line struct{ cluster, path string }
	seen := map[line]bool{}
	for _, p := range points {
		if !p.IsBackup() || p.Missing > 0 || !allows(r.Selection, p) {
			continue
		}
		p.Cluster = cmp.Or(p.Cluster, r.found.cluster)
		for _, name := range p.Names() {
			if seen[line{p.Cluster, name}] {
				continue
			}
			seen[line{p.Cluster, name}] = true
			if isUnknownFolder(catalog, name) || slices.Contains(folders, name) && r.planOf(name) == nil {
				list = append(list, unmatched{name, p})
			}
		}
	}
	return list
}

// isCalledLike reports whether the saved path has the same last element as a folder.
func (u unmatched) isCalledLike(folder string) bool {
	if backup.IsAbbreviated(u.path) {
		return strings.Contains(u.path, backup.EscapeSubject("/"+path.Base(folder))+"..")
	}
	return path.Base(u.path) == path.Base(folder)
}

// candidatesFor returns the backups that may be of one of the selected folders.
func (r *restoration) candidatesFor(folder string, folders []string, all []unmatched) []unmatched {
	var alike, unclaimed []unmatched
	for _, u := range all {
		isOfSibling := u.path != folder && slices.Contains(folders, u.path)
		if u.isCalledLike(folder) && !isOfSibling {
			alike = append(alike, u)
		}
		if !slices.ContainsFunc(folders, u.isCalledLike) {
			unclaimed = append(unclaimed, u)
		}
	}

	// The folder "." is called like its checkout. If tasks write to it, the former cluster has backed it up under some name.
	if len(alike) == 0 && r.Cluster != "" && r.jobOf[folder] != nil {
		return unclaimed
	}
	return alike
}

// planOf returns the plan that has a volume, or nil.
func (r *restoration) planOf(name string) *volume.Plan {
	for i, plan := range r.plans {
		if slices.Contains(plan.Volumes, name) {
			return &r.plans[i]
		}
	}
	return nil
}

// nameOtherPaths fails the restore of each folder that has no backup but one under another path, and gives the command that restores that.
func (r *restoration) nameOtherPaths(tx store.ReadTx, folders []string) {
	if len(folders) == 0 {
		return
	}
	catalog := volumes.Open(tx, nil)
	all := r.unmatchedBackups(catalog, folders)
	for i := range r.plans {
		r.refuseUnknownFolders(catalog, &r.plans[i])
	}

	for _, folder := range folders {
		var offers []string
		for _, u := range r.candidatesFor(folder, folders, all) {
			// A cluster that has backed the folder up under its present path had another folder at the other one.
			if u.point.Cluster != r.found.cluster || !r.hasBackupOf(folder) {
				offers = append(offers, r.offer(u, folder))
			}
		}
		if len(offers) == 0 || r.unlistedFor(folder) != nil {
			continue
		}

		if r.planOf(folder) == nil {
			r.plans = append(r.plans, volume.Plan{Action: volume.Restore, Volumes: []string{folder}})
		}
		plan := r.planOf(folder)
		if r.hasBackupOf(folder) {
			plan.Notes = append(plan.Notes, offers...)
			continue
		}
		cause := cmp.Or(plan.Refusal, plan.Skipped, "it has no such backup")
		plan.Refusal = cause + "; " + strings.Join(offers, "; ")
		plan.Skipped = ""
	}
}

// offer names a backup, and the command that restores it into a folder.
func (r *restoration) offer(u unmatched, folder string) string {
	flags := r.found.flagsFor(u.point) + " --only"
	if u.path != folder {
		flags += " --into " + shellquote.Word(folder)
	}
	return fmt.Sprintf(`%s has %s: if that was this folder, run "skein backup restore %s %s"`, u.point, u.path, flags, shellquote.Word(u.path))
}

// refuseUnknownFolders is for volumes that were saved with a folder of another checkout. They cannot be restored in one step.
func (r *restoration) refuseUnknownFolders(catalog *volumes.Catalog, plan *volume.Plan) {
	var known, unknown, arguments []string
	for _, name := range plan.Volumes {
		if isUnknownFolder(catalog, name) {
			unknown = append(unknown, name)
			continue
		}
		known = append(known, name)
		arguments = append(arguments, shellquote.Word(name))
	}
	if plan.Point == nil || len(known) == 0 || len(unknown) == 0 {
		return
	}

	point := *plan.Point
	point.Cluster = r.found.cluster
	plan.Volumes = known
	plan.Refusal = fmt.Sprintf(`%s also has %s, which is no folder of this cluster: to restore the rest, run "skein backup restore %s --only %s"`,
		point, strings.Join(unknown, ", "), r.found.flagsFor(point), strings.Join(arguments, " "))
}
