package backups

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// A folder's backups go by its path, which is another one in a cluster that was rebuilt from another checkout. So a cluster leaves a mark
// in the target that says which stack and which path of the project it has at a path. Older versions ignore those marks.

// projectFolder is a folder that this cluster has.
type projectFolder struct {
	stack     string
	inProject string // such as "uploads" or "."
	onNodes   string
}

func (f projectFolder) origin() string { return backup.OriginOf(f.stack, f.inProject) }

// projectFolders returns them with the longest path in the project first. A folder that stacks share counts only for its owner.
func projectFolders(tx store.ReadTx) (folders []projectFolder) {
	catalog := volumes.Open(tx, nil)
	for _, stack := range volumes.Projects.Names(tx, "") {
		// A document that does not decode must not stand in the way of other stacks' backups.
		_ = store.Try(func() {
			for inProject, onNodes := range volumes.Projects.Get(tx, stack).Value.OnNodes {
				if catalog.StackOf(&volumes.Copy{Name: onNodes, Kind: volume.Bind}) == stack {
					folders = append(folders, projectFolder{stack: stack, inProject: inProject, onNodes: onNodes})
				}
			}
		})
	}
	slices.SortFunc(folders, func(a, b projectFolder) int {
		return cmp.Or(len(path.Clean("/"+b.inProject))-len(path.Clean("/"+a.inProject)), cmp.Compare(a.onNodes, b.onNodes))
	})
	return folders
}

// markFolders writes the marks that the job's folders lack. since is when the run began.
func (s *saver) markFolders(ctx context.Context, since time.Time) error {
	var folders []projectFolder
	if err := s.Store.View(func(tx store.ReadTx) { folders = projectFolders(tx) }); err != nil {
		return err
	}

	for _, folder := range folders {
		if !slices.Contains(s.job.volumes(), folder.onNodes) {
			continue
		}
		mark := backup.Name{Kind: backup.Folder, Subject: folder.onNodes, Origin: folder.origin(), Time: since, Cluster: s.cluster}
		marks, err := s.list(ctx, mark.Prefix())
		if err != nil {
			return err
		}
		if markedOrigin(marks, mark) == mark.Origin {
			continue
		}

		_, err = s.put(ctx, mark, func(w io.Writer) error {
			_, err := fmt.Fprintf(w, "%s is the folder %q of stack %s\n", folder.onNodes, folder.inProject, folder.stack)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// markedOrigin returns what the last mark before a backup says of its path, or "". The marks are sorted by time.
func markedOrigin(marks []backup.Backup, saved backup.Name) (origin string) {
	for _, mark := range marks {
		if mark.Cluster == saved.Cluster && mark.Subject == saved.Subject && !mark.Time.After(saved.Time) {
			origin = mark.Origin
		}
	}
	return origin
}

// usePresentPaths gives the backups that other clusters have made of this one's folders the paths that those have here. It changes their
// subjects in the listings of some targets. A request that names a former path gets the backups as they were saved.
func usePresentPaths(tx store.ReadTx, requested []string, listings ...[]backup.Backup) {
	catalog := volumes.Open(tx, nil)
	if slices.ContainsFunc(requested, func(name string) bool { return isUnknownFolder(catalog, name) }) {
		return
	}

	var marks []backup.Backup
	byCluster := map[string][]*backup.Backup{}
	for _, files := range listings {
		for i, f := range files {
			switch {
			case f.Cluster == tx.Cluster().GetId():
			case f.Kind == backup.Folder:
				marks = append(marks, f)
			case f.Kind == backup.Volume, f.Kind == backup.Dump:
				byCluster[f.Cluster] = append(byCluster[f.Cluster], &files[i])
			}
		}
	}
	slices.SortFunc(marks, func(a, b backup.Backup) int { return a.Time.Compare(b.Time) })

	for _, saved := range byCluster {
		former := formerCluster{catalog: catalog, folders: projectFolders(tx), saved: saved, marks: marks}
		former.rename()
	}
}

// formerCluster is what one other cluster has left in the targets, beside the folders of this one.
type formerCluster struct {
	catalog *volumes.Catalog
	folders []projectFolder
	saved   []*backup.Backup
	marks   []backup.Backup
}

func (c formerCluster) rename() {
	byOrigin := map[string]string{}
	for _, folder := range c.folders {
		byOrigin[folder.origin()] = folder.onNodes
	}

	// A backup from before the first mark is of the same folder if it is of the same data.
	type data struct{ path, identity string }
	firstOrigin := map[data]string{}
	for _, f := range c.saved {
		if key := (data{f.Subject, f.Facts.Identity}); key.identity != "" && firstOrigin[key] == "" {
			firstOrigin[key] = markedOrigin(c.marks, f.Name)
		}
	}

	var unmarked []*backup.Backup
	for _, f := range c.saved {
		origin := cmp.Or(markedOrigin(c.marks, f.Name), firstOrigin[data{f.Subject, f.Facts.Identity}])
		if origin == "" && isUnknownFolder(c.catalog, f.Subject) {
			unmarked = append(unmarked, f)
		}
		f.Subject = cmp.Or(byOrigin[origin], f.Subject)
	}

	claims := c.claimUnmarked(unmarked)
	for _, f := range unmarked {
		if by := claims[f.Subject]; len(by) == 1 {
			f.Subject = by[0].onNodes
		}
	}
}

// claimUnmarked returns, by former path, the folders that backups without a mark are of with enough certainty.
func (c formerCluster) claimUnmarked(unmarked []*backup.Backup) map[string][]projectFolder {
	claims := map[string][]projectFolder{}
	for _, folder := range c.folders {
		if slices.ContainsFunc(c.saved, func(f *backup.Backup) bool { return f.Subject == folder.onNodes }) {
			continue
		}

		directories := map[string]string{} // by former path
		for _, f := range unmarked {
			// /old/db/data ends like ./data, but ./db/data has had the first choice.
			isOfSibling := slices.ContainsFunc(claims[f.Subject], func(other projectFolder) bool { return other.stack == folder.stack })
			if directory, fits := folder.formerDirectory(f.Subject, claims); fits && !isOfSibling {
				directories[f.Subject] = directory
			}
		}

		fitting := slices.Collect(maps.Keys(directories))
		if len(fitting) == 1 && c.isOfStack(fitting[0], directories[fitting[0]], folder.stack) {
			claims[fitting[0]] = append(claims[fitting[0]], folder)
		}
	}
	return claims
}

// formerDirectory returns where the project was if the folder had a former path.
func (f projectFolder) formerDirectory(former string, claims map[string][]projectFolder) (directory string, fits bool) {
	if f.inProject != "." {
		return strings.CutSuffix(former, "/"+f.inProject)
	}

	// Any path could be the project itself, so it must be called like the stack, or have another of the stack's folders.
	for claimed, by := range claims {
		if by[0].stack == f.stack && claimed == path.Join(former, by[0].inProject) {
			return former, true
		}
	}
	return former, path.Base(former) == f.stack
}

// isOfStack goes by the volumes that were saved with a former path. Only without any does the name of its directory count, because
// several stacks may have been deployed from there.
func (c formerCluster) isOfStack(former, directory, stack string) bool {
	moments := map[string]bool{}
	for _, f := range c.saved {
		if f.Subject == former {
			moments[momentOf(f.Name)] = true
		}
	}

	hasOtherVolume := false
	for _, f := range c.saved {
		if !moments[momentOf(f.Name)] || path.IsAbs(f.Subject) || backup.IsAbbreviated(f.Subject) {
			continue
		}
		if slices.ContainsFunc(c.catalog.Copies(f.Subject), func(cp *volumes.Copy) bool { return cp.Stack == stack }) {
			return true
		}
		hasOtherVolume = true
	}
	return !hasOtherVolume && path.Base(directory) == stack
}

// formerPaths says which members of a backup were saved under another path.
func formerPaths(point volume.Point) (notes []string) {
	for _, m := range point.Members {
		former := nameOf(m).Subject
		if path.IsAbs(m.Name) && backup.EscapeSubject(former) != backup.EscapeSubject(m.Name) {
			notes = append(notes, fmt.Sprintf("%s gets the backup of %s, which was its path in the former cluster", m.Name, former))
		}
	}
	return notes
}
