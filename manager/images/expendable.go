// This file decides which old versions a node may remove when its disk fills up.

package images

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
)

// StackVersions returns the specs that a stack's deploy may yet write, and those that a plain rollback of the stack returns to.
type StackVersions func(tx store.ReadTx, stack string) []*swarm.ServiceSpec

// expendables answers for one view of the store. It works out a rollback only for the stacks and services that it is asked about,
// because that decodes their whole history.
type expendables struct {
	*keeper
	tx            store.ReadTx
	stackVersions StackVersions
	now           time.Time

	spared map[versioned]map[string]bool // digests
}

// has reports whether only a rollback to a chosen revision needs an image of a node.
func (e *expendables) has(node string, h *api.HeldImage) bool {
	if e.catalog.own[h.Digest] == nil || !e.catalog.isOnlyInHistories(h) {
		return false
	}
	if e.isIrreplaceable(node, h.Digest) || e.catalog.awaitsDeploy(h.Digest, e.now) {
		return false
	}

	for _, revision := range e.catalog.histories[h.Digest] {
		if e.sparedFor(revision.of)[h.Digest] {
			return false
		}
	}
	return true
}

// sparedFor is versionsInUse, worked out once for each owner.
func (e *expendables) sparedFor(owner versioned) map[string]bool {
	if digests, isKnown := e.spared[owner]; isKnown {
		return digests
	}

	digests := versionsInUse(e.tx, owner, e.stackVersions)
	if e.spared == nil {
		e.spared = map[versioned]map[string]bool{}
	}
	e.spared[owner] = digests
	return digests
}

// versionsInUse returns the digests of what a stack or a service may run beside its current specs, and of what its plain rollback
// returns to. A full disk spares them, and a backup has them.
func versionsInUse(tx store.ReadTx, owner versioned, stackVersions StackVersions) map[string]bool {
	var specs []*swarm.ServiceSpec
	if owner.serviceID != "" {
		specs = serviceVersions(tx, tx.Service(owner.serviceID))
	} else {
		specs = stackVersions(tx, owner.stack)
	}

	digests := map[string]bool{}
	for _, spec := range specs {
		for _, image := range api.ImagesOf(spec) {
			digests[parseName(image).digest] = true
		}
	}
	return digests
}

// serviceVersions returns the specs of a service's tasks that have not ended, and its last good one. After a failed update the previous
// spec is the bad one, and in a paused update or beside a canary tasks run an earlier one.
func serviceVersions(tx store.ReadTx, svc *store.Service) (specs []*swarm.ServiceSpec) {
	running := map[uint64]bool{}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() <= api.TaskRunning && !running[t.Revision()] {
			running[t.Revision()] = true
			specs = append(specs, svc.Revs[t.Revision()])
		}
		return true
	})

	if target := lineage.EarlierVersion(tx, svc); target != nil {
		specs = append(specs, target.Spec)
	}
	return specs
}
