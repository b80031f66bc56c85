package deploy

import (
	"context"
	"slices"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
)

// recordStorage makes the anonymous volumes and the writable folders of a project volumes of its stack. The rest of the plan sees the
// records, and the deploy stores them even if it changes nothing else.
func (p *planner) recordStorage(ctx context.Context) error {
	if p.single || p.earlier != nil { // Stored specs do not say what belongs to the project.
		return nil
	}
	var changes []*api.Change
	p.view(func(tx store.ReadTx) {
		if tx.Cluster().GetFeatureLevel() < api.LevelData {
			return
		}
		changes = append(changes, volumes.RecordDeploy(p.stack))
		if _, isPreview := previewstate.Get(tx, p.stack); isPreview {
			return // A path that it binds is another stack's.
		}
		for _, path := range p.writableFolders() {
			changes = append(changes, volumes.RecordFolder(p.stack, path))
		}
	})
	if changes == nil {
		return nil
	}
	p.writes.changes = changes
	return p.keep(ctx)
}

// writableFolders returns the paths of the project that services write to. It reads the mounts as planBinds has left them: those are the
// paths that the user's grants cover, and where the data is if the project has moved to another directory.
func (p *planner) writableFolders() (paths []string) {
	for _, s := range p.Services {
		for _, m := range bindsOf(&s.Spec) {
			path := volume.DataBind(m)
			if _, isOfProject := p.ofProject[path]; isOfProject && path != "" && !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}
