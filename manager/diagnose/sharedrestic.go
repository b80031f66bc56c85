package diagnose

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/checkup"
)

// checkSharedRestic finds restic repositories in which a worker can reach the backups of several stacks.
func (c *cluster) checkSharedRestic(targets []backup.Target) (found []Finding) {
	targetsByRepository := map[string][]string{}
	for _, target := range targets {
		if repository, isRestic := strings.CutPrefix(target.URL, destination.ResticScheme); isRestic {
			repository = strings.TrimRight(repository, "/")
			targetsByRepository[repository] = append(targetsByRepository[repository], target.Name)
		}
	}

	for _, repository := range slices.Sorted(maps.Keys(targetsByRepository)) {
		found = append(found, c.checkRepositoryUsers(targetsByRepository[repository])...)
	}
	return found
}

// checkRepositoryUsers takes the names of all targets of one restic repository.
func (c *cluster) checkRepositoryUsers(targets []string) []Finding {
	stacks, volumes := map[string]bool{}, map[string]bool{}
	for _, status := range c.backups() {
		if status.Stack == "" || !slices.Contains(targets, status.Target) {
			continue
		}
		stacks[status.Stack] = true

		// A dump passes through the leader, so its node does not get the repository's password.
		if status.Kind == backup.Volume {
			volumes[status.Name] = true
		}
	}

	workers := c.workersUsing(volumes)
	if len(stacks) < 2 || len(workers) == 0 {
		return nil
	}

	fix := Fix{}.WithNote(`Give each stack its own repository, or use a target without restic: see "skein backup target set --help".`)
	finding := advice("restic-shared", fix, "%d stacks share one restic repository: each of these workers can read and delete the backups of all of them", len(stacks))
	names := func(set map[string]bool) string {
		return strings.Join(checkup.Few(slices.Sorted(maps.Keys(set))), ", ")
	}
	return about("backups in "+strings.Join(targets, ", "), finding.With("stacks: "+names(stacks), "workers: "+names(workers)))
}

// workersUsing returns the host names of the workers on which a service uses one of the volumes.
func (c *cluster) workersUsing(volumes map[string]bool) map[string]bool {
	workers := map[string]bool{}
	for _, v := range c.volumes() {
		for _, cp := range v.Copies {
			node := c.byID[cp.NodeID]
			if volumes[v.Name] && len(cp.Users) > 0 && node.Spec.Role == swarm.NodeRoleWorker {
				workers[hostname(node)] = true
			}
		}
	}
	return workers
}
