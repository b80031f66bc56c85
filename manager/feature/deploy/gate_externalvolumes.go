package deploy

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/spelling"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// unknownVolumeRisks finds the external volumes that the stack begins to mount, and that no node has. It needs the result of planVolumes.
func (p *planner) unknownVolumeRisks(tx store.ReadTx, user *api.User) (risks []project.Risk) {
	before, after := volumeUses(p.before.allSpecs()...), volumeUses(p.target.allSpecs()...)
	catalog := volumes.Open(tx, nil)

	for _, name := range slices.Compact(createdEmpty(p.plan.Volumes)) {
		isNewExternal := !before[name].mounted && after[name].mounted && !after[name].declared
		if !isNewExternal || catalog.MayExist(name) || p.isMountedByOthers(tx, name) {
			continue
		}

		hint := spelling.Hint(name, visibleVolumes(catalog, user))
		risks = append(risks, project.Risk{
			Name:  name,
			Cause: fmt.Sprintf("no node has the external volume %s%s, so it would be created empty", name, hint),
			Fix:   `Correct the name, or first make the volume with "skein volume create" or by deploying its stack`,
		})
	}
	return risks
}

// isMountedByOthers reports whether a service outside the stack has a volume. It may have declared a driver, or not have started yet.
func (p *planner) isMountedByOthers(tx store.ReadTx, name string) bool {
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return stackOf(svc.Spec) != p.stack && volumeUses(svc.Spec)[name].mounted
	})
}

// visibleVolumes returns the names of the volumes that a user may list, or may mount by a grant.
func visibleVolumes(catalog *volumes.Catalog, user *api.User) (names []string) {
	for _, cp := range catalog.Readable() {
		isVisible := user.IsAdmin() || cp.Stack != "" && user.MayRead(cp.Stack) || user.Granted("volume", cp.Name)
		if isVisible && cp.Kind == volume.Named && cp.State != volume.Spare {
			names = append(names, cp.Name)
		}
	}
	return names
}
