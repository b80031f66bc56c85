package review

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/spelling"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
)

// unknownVolumeRisks finds the external volumes that the stack begins to mount, and that no node has.
func (c *Change) unknownVolumeRisks() (risks []project.Risk) {
	if len(c.Plan.Changes) == 0 {
		return nil
	}

	before, after := volumeUses(c.Before.AllSpecs()...), volumeUses(c.Target.AllSpecs()...)
	catalog := volumes.Open(c.Cluster, nil)

	for _, name := range slices.Compact(CreatedEmpty(c.Plan.Volumes)) {
		isNewExternal := !before[name].mounted && after[name].mounted && !after[name].declared
		if !isNewExternal || catalog.MayExist(name) || c.isMountedByOthers(name) {
			continue
		}

		hint := spelling.Hint(name, visibleVolumes(catalog, c.User))
		risks = append(risks, project.Risk{
			Name:  name,
			Cause: fmt.Sprintf("no node has the external volume %s%s, so it would be created empty", name, hint),
			Fix:   `Correct the name, or first make the volume with "skein volume create" or by deploying its stack`,
		})
	}
	return risks
}

// isMountedByOthers reports whether a service outside the stack has a volume. It may have declared a driver, or not have started yet.
func (c *Change) isMountedByOthers(name string) bool {
	return slices.ContainsFunc(c.Cluster.Services(), func(svc *store.Service) bool {
		return ledger.StackOf(svc.Spec) != c.Stack && volumeUses(svc.Spec)[name].mounted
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

// CreatedEmpty lists the volumes that a person must have seen in a plan before it is applied.
func CreatedEmpty(planned []volume.Planned) (names []string) {
	for _, v := range planned {
		if v.Effect == volume.CreatedEmpty {
			names = append(names, v.Name)
		}
	}
	return names
}
