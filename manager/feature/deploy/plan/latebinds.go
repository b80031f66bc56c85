// This file plans the binds that are deployed as paths of the nodes, but are judged like new ones: those at which the client has files
// for the first time, as after a forgotten build, and those that gain :ro.

package plan

import (
	"context"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/volumes"
)

// isUnfilled reports whether no deploy has left files of the client at a bind to the nodes, since it was new.
func (p *planner) isUnfilled(b project.Bind) bool {
	return slices.Contains(p.paths.Unfilled, path.Clean(b.Path))
}

// recordUnfilled is for a bind that is left to the nodes. An upload keeps the entry, since a rollback may bring the empty path back.
func (p *planner) recordUnfilled(b project.Bind, isNew bool) {
	if !p.isGated() || !p.KnowsGate {
		return
	}

	name := path.Clean(b.Path)
	_, hasLocal := p.localFiles(b)
	switch {
	case hasLocal, b.IsDecided():
		p.paths.Unfilled = slices.DeleteFunc(p.paths.Unfilled, func(other string) bool { return other == name })
	case isNew && !p.isUnfilled(b):
		p.paths.Unfilled = append(p.paths.Unfilled, name)
	}
}

// gainsReadOnly reports whether this deploy ends the stack's writing to the path of a bind.
func (p *planner) gainsReadOnly(b project.Bind, former mount.Mount) bool {
	if former.Source != b.Source || mayWrite(p.Services, b) {
		return false
	}

	// former is the bind of only one service.
	writes := func(m mount.Mount) bool { return ledger.SourceIs(b.Source)(m) && !m.ReadOnly }
	hasWriter := slices.ContainsFunc(p.before.AllSpecs(), func(spec *swarm.ServiceSpec) bool { return slices.ContainsFunc(ledger.BindsOf(spec), writes) })
	return hasWriter || !former.ReadOnly
}

// isLateReadOnly reports whether a deployed bind is for the first time both read-only and filled on the client.
func (p *planner) isLateReadOnly(b project.Bind, former mount.Mount) bool {
	_, hasLocal := p.localFiles(b)
	isChange := p.gainsReadOnly(b, former) || former.Source == b.Source && p.isUnfilled(b)
	return isChange && hasLocal && p.isGated() && !p.staysWritten(b)
}

// staysWritten reports whether any service may write at, in or above a bind after this deploy.
func (p *planner) staysWritten(b project.Bind) bool {
	specs := map[string]*swarm.ServiceSpec{}
	p.view(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			if !p.Prune || svc.Spec.Labels[api.StackLabel] != p.Stack {
				specs[svc.Name] = svc.Spec
			}
		}
	})
	for _, s := range p.Services {
		specs[s.Spec.Name] = &s.Spec
	}

	return slices.ContainsFunc(ledger.SortedKeys(specs), func(name string) bool {
		return slices.ContainsFunc(ledger.BindsOf(specs[name]), writesAround(b.Source))
	})
}

// planLateReadOnly uploads a bind unless the nodes have reported files there. Reports lag and omit read-only binds, so the nodes must
// confirm either choice.
func (p *planner) planLateReadOnly(ctx context.Context, b project.Bind) error {
	local, _ := p.localFiles(b)
	if !b.HasFiles() || p.hasReportedData(b) {
		p.checkHiddenFiles(b, local, false)
		p.recordUnfilled(b, false)
		return nil
	}

	p.askNodes(review.HidingUpload(b, local, p.nodesThatHad(b.Source)))

	// The rule on replaced storage would take a path without a report for data. The nodes' answer is more exact.
	for service, written := range p.facts.Written {
		p.facts.Written[service] = slices.DeleteFunc(written, func(data volumes.Written) bool { return data.IsHostPath() && data.Name() == b.Source })
	}
	return p.carry(ctx, b)
}

// hasReportedData reports whether the volume catalog knows of files at the path of a bind.
func (p *planner) hasReportedData(b project.Bind) bool {
	// Empty ends as soon as a task has the folder, even if none writes there.
	hasFiles := func(cp *volumes.Copy) bool { return !cp.Empty && !cp.EmptyFolder && cp.State != volume.New }
	return p.read(func(tx store.ReadTx) bool { return slices.ContainsFunc(volumes.Open(tx, nil).Data(b.Source), hasFiles) })
}

// nodesThatHad returns the nodes on which tasks bind a path, or have bound it. A service without tasks counts for all that it may get.
func (p *planner) nodesThatHad(source string) (nodes []*store.Node) {
	p.view(func(tx store.ReadTx) {
		for _, cp := range volumes.Open(tx, nil).Copies(source) {
			nodes = append(nodes, tx.Node(cp.Node))
		}

		for _, svc := range p.before.Services {
			if !slices.ContainsFunc(ledger.BindsOf(svc.Spec), ledger.SourceIs(source)) {
				continue
			}
			tasks := tx.TasksByService(svc.ID)
			for _, t := range tasks {
				nodes = append(nodes, tx.Node(t.NodeID))
			}
			if len(tasks) == 0 {
				nodes = append(nodes, possibleNodes(tx, svc.Spec)...)
			}
		}
	})
	return slices.DeleteFunc(nodes, func(node *store.Node) bool { return node == nil })
}
