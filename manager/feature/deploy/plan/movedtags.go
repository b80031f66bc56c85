package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/images"
	"skein/manager/store"
	"skein/manager/volumes"
)

// warnOfMovedTags names the services whose data a moved tag puts at risk, and that the gate's rule does not cover: Docker's reader does
// not know pull_policy, and a Redis without a volume counts as a cache.
func (p *planner) warnOfMovedTags(context.Context) error {
	if !p.Intent.BringsFiles() { // Stored specs have their digests already.
		return nil
	}

	var notices []project.PlanNotice
	p.view(func(tx store.ReadTx) {
		for _, name := range ledger.SortedKeys(p.target.Services) {
			before, after := p.before.Services[name].Spec, p.target.Services[name].Spec
			if before == nil || !restartsOnlyForMovedTag(before, after) {
				continue
			}

			tag, digest, _ := strings.Cut(after.TaskTemplate.ContainerSpec.Image, "@")
			if risk := riskOfMovedTag(volumes.Open(tx, nil), after); risk != "" && !images.IsBuild(tx, digest) {
				text := fmt.Sprintf("service %s restarts only because the tag %s now points to another image. %s. "+
					"To keep the deployed image, use --resolve-image changed", name, tag, risk)
				notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text})
			}
		}
	})
	p.plan.Notices = slices.Concat(notices, p.plan.Notices)
	return nil
}

// riskOfMovedTag returns "" for a service that needs no warning.
func riskOfMovedTag(catalog *volumes.Catalog, spec *swarm.ServiceSpec) string {
	writesData := catalog.WritesData(spec)
	switch {
	case writesData && !project.ReadAsCompose(spec.Labels):
		return "A new version may convert the data in its volume, and a rollback does not undo that"
	case !writesData && savesWithoutVolume(catalog, spec):
		return "It has no volume, so an older image would start it empty, in this deploy or in a rollback"
	}
	return ""
}

// savesWithoutVolume reports whether a service is a Redis whose files pass only to newer images.
func savesWithoutVolume(catalog *volumes.Catalog, spec *swarm.ServiceSpec) bool {
	isUndeclared := func(cp *volumes.Copy) bool { return volume.IsUndeclaredCache(cp.Name) }
	return slices.ContainsFunc(catalog.Unnamed(spec), isUndeclared) && !volume.SavesNothing(spec.TaskTemplate.ContainerSpec)
}

// restartsOnlyForMovedTag reports whether a service's tasks would stay if the tag of its image still had its former digest.
func restartsOnlyForMovedTag(before, after *swarm.ServiceSpec) bool {
	return ledger.HasMovedTag(before, after) && !store.IsJob(after) && !ledger.ChangesApartFromImage(before, after).ReplacesTasks()
}
