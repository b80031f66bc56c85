package deploy

import (
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// envFilesByProject returns project.Record.EnvFilesByProject for a stack of a project. A new stack has no project yet, and its client
// asks before it has read the files, so it gets the paths of all projects.
func envFilesByProject(tx store.ReadTx, ownProject string) map[string][]project.EnvFiles {
	deployed := map[string]bool{}
	for _, svc := range tx.Services() {
		if stack := ledger.StackOf(svc.Spec); stack != "" {
			deployed[stack] = true
		}
	}

	found := map[string][]project.EnvFiles{}
	for _, stack := range ledger.SortedKeys(deployed) {
		inputs := appvars.SourceAt(tx, stack, appvars.AfterAllRevisions).Inputs
		if ownProject != "" && inputs.Project != ownProject {
			continue
		}

		paths := slices.Concat(inputs.ReadEnvFiles, inputs.EnvFiles)
		paths = slices.DeleteFunc(paths, func(path string) bool { return path == project.Unrepeatable })
		slices.Sort(paths)
		if len(paths) > 0 {
			key := project.NameDigest(inputs.Project)
			found[key] = append(found[key], project.EnvFiles{Folder: inputs.Folder, Paths: slices.Compact(paths)})
		}
	}
	return found
}
