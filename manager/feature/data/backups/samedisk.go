package backups

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// directoryOn returns the path to which a node's own volumes are backed up on that very node, "" if their backups leave it.
func (t *target) directoryOn(node string) string {
	if repository, isRestic := strings.CutPrefix(t.URL, destination.ResticScheme); isRestic {
		if dir := strings.TrimPrefix(repository, "local:"); path.IsAbs(dir) {
			return dir
		}
	}
	// Among several nodes, a backup goes to another than the volume's.
	if slices.Equal(t.Nodes, []string{node}) {
		return t.URL
	}
	return ""
}

// volumesOnSameDisk returns, by target, the volumes that share a disk with their backups. Nodes that do not answer are left out.
func (b *Backups) volumesOnSameDisk(ctx context.Context) (map[string][]string, error) {
	type site struct{ target, node, directory string }
	candidates := map[site][]string{}
	err := b.Store.View(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, nil)
		for _, j := range readPolicies(tx).jobs().list {
			t := targets.Get(tx, j.To).Value
			for _, name := range j.volumes() {
				for _, cp := range copies(catalog, name) {
					if at := (site{j.To, cp.Node, t.directoryOn(cp.Node)}); at.directory != "" {
						candidates[at] = append(candidates[at], name)
					}
				}
			}
		}
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, glanceLimit)
	defer cancel()
	byTarget := map[string][]string{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for at, names := range candidates {
		asking.Go(func() {
			// A node that is down or too old is a finding of its own.
			_ = b.nodes.Call(ctx, at.node, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
				answer, err := c.FindOnSameDisk(ctx, &backuppb.SameDisk{Directory: at.directory, Volumes: names})
				mu.Lock()
				defer mu.Unlock()
				byTarget[at.target] = append(byTarget[at.target], answer.GetVolumes()...)
				return err
			})
		})
	}
	asking.Wait()
	for name, list := range byTarget {
		slices.Sort(list)
		byTarget[name] = slices.Compact(list)
	}
	return byTarget, nil
}
