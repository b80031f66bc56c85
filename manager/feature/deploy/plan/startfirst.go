// This file chooses the update order of a service whose file names none.

package plan

import (
	"bytes"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	loadapi "skein/manager/api/load"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/volumes"
)

// slotField is what a template asks for to give each replica an identity, which two tasks must not have at once.
var slotField = []byte(".Task.Slot")

// leavesOrderOpen reports whether the planner chooses the order of a service. Stored specs have theirs, and "stack deploy"
// keeps what its client has sent.
func (p *planner) leavesOrderOpen(want project.Service) bool {
	isFromFile := p.Intent == project.IntentDeploy && project.ReadAsCompose(want.Spec.Labels)
	return isFromFile && (want.Spec.UpdateConfig == nil || want.Spec.UpdateConfig.Order == "")
}

// withChosenOrder returns the spec to store. It takes the revised one, which has the replicas that were set by hand, and no binds of
// uploaded files.
func (p *planner) withChosenOrder(want project.Service, revised *swarm.ServiceSpec) *swarm.ServiceSpec {
	if !p.leavesOrderOpen(want) || p.hasSlotInConfig(revised) {
		return revised
	}

	var startsFirst bool
	p.view(func(tx store.ReadTx) {
		startsFirst = startsFirstByDefault(revised) && volumes.Open(tx, nil).SoleWriter(revised) == ""
	})
	if !startsFirst {
		return revised
	}

	spec := ledger.Clone(revised)
	specdefault.PreferStartFirst(spec)
	return spec
}

// startsFirstByDefault reports whether a spec shows that an old and a new task may run side by side, and have a reason to.
func startsFirstByDefault(spec *swarm.ServiceSpec) bool {
	container := spec.TaskTemplate.ContainerSpec
	if container == nil || store.IsJob(spec) || spec.Labels[memberset.Label] != "" {
		return false
	}

	// A port proves nothing, since schedulers and brokers publish ports too.
	if !route.IsRouted(spec) && fewestReplicas(spec) < 2 {
		return false
	}

	_, isDatabase := knowndb.OfImage(container.Image)
	if isDatabase || slices.ContainsFunc(container.Mounts, holdsWrittenData) {
		return false
	}

	return !orchestrator.ExcludesNeighbours(spec) && !bytes.Contains(ledger.Encode(spec.TaskTemplate), slotField)
}

// fewestReplicas returns how many replicas a service has at any load, and 0 for a global one.
func fewestReplicas(spec *swarm.ServiceSpec) int {
	if spec.Mode.Global != nil {
		return 0
	}
	if loadapi.Autoscaled(spec) {
		least, _ := loadapi.Bounds(spec)
		return least
	}
	return int(specdefault.Replicas(spec))
}

// holdsWrittenData is false for an anonymous volume, which counts only once a task has written to it.
func holdsWrittenData(m mount.Mount) bool {
	return !m.ReadOnly && m.Source != "" && m.Type != mount.TypeImage
}

// hasSlotInConfig reports whether a service mounts a config of the project that is a template with its replica's number.
func (p *planner) hasSlotInConfig(spec *swarm.ServiceSpec) (found bool) {
	ledger.EachData(spec, func(_, name string, _ *string) {
		hasSlot := func(config swarm.SecretSpec) bool {
			return config.Name == name && config.Templating != nil && bytes.Contains(config.Data, slotField)
		}
		found = found || slices.ContainsFunc(p.Configs, hasSlot)
	})
	return found
}

// sameApartFromChoice reports whether a service in force and its planned spec differ only in an order that no file has named, and in the
// deployer's label. That is no reason to write the service or to run hooks: the order comes with the next change.
func (p *planner) sameApartFromChoice(tx store.ReadTx, want project.Service, id string, before, after *swarm.ServiceSpec) bool {
	if !p.leavesOrderOpen(want) {
		return false
	}

	rules := updatestate.Read(tx, id)
	wasNamed := rules.NamedStopFirst
	if ledger.HasStartFirst(before) {
		wasNamed = !rules.OptionalOverlap
	}
	if wasNamed || ledger.HasStartFirst(before) == ledger.HasStartFirst(after) && !rules.OptionalOverlap {
		return false
	}

	return ledger.SameApartFromSender(withoutChoice(before, want), withoutChoice(after, want))
}

// withoutChoice returns a copy of a stored spec with its update settings spelled out, except for the orders that its file leaves open.
func withoutChoice(stored *swarm.ServiceSpec, want project.Service) *swarm.ServiceSpec {
	spec := ledger.Clone(stored)
	spec.UpdateConfig = new(specdefault.UpdateConfig(spec.UpdateConfig))
	spec.RollbackConfig = new(specdefault.UpdateConfig(spec.RollbackConfig))

	spec.UpdateConfig.Order = ""
	if written := want.Spec.RollbackConfig; written == nil || written.Order == "" {
		spec.RollbackConfig.Order = ""
	}
	return spec
}
