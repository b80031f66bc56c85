// This file recognizes services that a deploy restarts with the same program, as when CI tags every image with its commit.

package drive

import (
	"reflect"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/specfields"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// onlyRetags reports whether a service's running tasks already do what its new ones will. It asks the tasks and not the previous spec,
// because a paused update may have left tasks of an older version.
func (p *pass) onlyRetags(name string) bool {
	svc := p.service(name)
	want := p.target.Services[name].Spec
	if svc == nil || want == nil {
		return false
	}

	running := map[uint64]bool{} // by revision
	p.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() == api.TaskRunning {
			running[t.Task().Revision] = true
		}
		return true
	})

	for revision := range running {
		if have := svc.Revs[revision]; have == nil || !SameApartFromTagAndLabels(have, want) {
			return false
		}
	}
	return len(running) > 0
}

// SameApartFromTagAndLabels reports whether two specs are known to run the same content with the same settings. Managers know an image
// only by its digest, so a label inside the image is a difference.
func SameApartFromTagAndLabels(before, after *swarm.ServiceSpec) bool {
	was, now := before.TaskTemplate.ContainerSpec, after.TaskTemplate.ContainerSpec
	if was == nil || now == nil {
		return false
	}

	_, oldDigest, _ := strings.Cut(was.Image, "@")
	_, newDigest, _ := strings.Cut(now.Image, "@")
	if oldDigest == "" || oldDigest != newDigest {
		return false
	}

	// People change a label to make a service read its mounted code or configuration again.
	mayHaveNewFiles := func(m mount.Mount) bool { return m.Type != mount.TypeTmpfs }
	if slices.ContainsFunc(now.Mounts, mayHaveNewFiles) {
		return false
	}

	// Skein's own container labels are settings.
	isUsersLabel := func(c specfields.Change) bool {
		return c.Kind == specfields.ContainerLabel && !strings.HasPrefix(c.Name, "skein.")
	}
	others := slices.DeleteFunc(ledger.ChangesApartFromImage(before, after), isUsersLabel)
	return !others.ReplacesTasks() && reflect.DeepEqual(route.OfSpec(before), route.OfSpec(after))
}
