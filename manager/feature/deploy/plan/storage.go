package plan

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
)

// recordStorage makes the anonymous volumes and the writable folders of a project volumes of its stack. The rest of the plan sees the
// records, and the deploy stores them even if it changes nothing else.
func (p *planner) recordStorage(ctx context.Context) error {
	if !p.Intent.BringsFiles() { // Stored specs do not say what belongs to the project.
		return nil
	}
	var specs []*swarm.ServiceSpec
	for _, s := range p.Services {
		specs = append(specs, &s.Spec)
	}
	folders := p.writableFolders()
	var changes []*api.Change
	p.view(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, nil)
		changes = append(changes, catalog.RecordFile(p.Stack, specs))
		if _, isPreview := previewstate.Get(tx, p.Stack); isPreview {
			return // A path that it binds is another stack's.
		}
		if len(p.paths.OnNodes) > 0 || p.paths.Unfilled != nil { // An empty list has just lost its last entry.
			changes = append(changes, volumes.Projects.Put(p.Stack, p.paths))
		}
		for _, path := range folders {
			changes = append(changes, volumes.RecordFolder(catalog.OwnerAfterDeploy(p.Stack, path), path))
		}
	})
	p.writes.changes = changes
	return p.keep(ctx)
}

// writableFolders returns the paths of the project that services write to. It reads the mounts as planBinds has left them: those are the
// paths that the user's grants cover, and where the data is if the project has moved to another directory.
func (p *planner) writableFolders() (paths []string) {
	for _, s := range p.Services {
		for _, m := range ledger.BindsOf(&s.Spec) {
			path := volume.DataBind(m)
			if path != "" && p.isInProject(path) && !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// isInProject reports whether a bound path of the nodes is in the project's directory. Clients also list some that are not, such as ../shared.
func (p *planner) isInProject(path string) bool {
	_, isListed := p.facts.OfProject[path]
	return isListed && !slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
		return b.Source == path && isOutsideProject(b.Path)
	})
}
