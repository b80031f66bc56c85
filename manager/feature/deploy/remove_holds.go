package deploy

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// This file says which volumes "stack rm -v" leaves to other stacks. A renamed stack mounts the volumes that its former name has created,
// and needs them for its rollback even while it has no services.

// VolumesOfOtherStacks returns the names, or templates of names, that the last revision of each other stack mounts, by stack.
func VolumesOfOtherStacks(tx store.ReadTx, except string) map[string][]string {
	mounted := map[string][]string{}
	for _, svc := range tx.Services() {
		if name := svc.Spec.Labels[api.StackLabel]; name != "" && name != except {
			mounted[name] = append(mounted[name], mountedVolumes(svc.Id, svc.Spec)...)
		}
	}

	for _, name := range ledger.Stacks.Names(tx, "") {
		if name == except {
			continue
		}
		// A history that does not decode offers no rollback, and must not keep other stacks from being removed.
		_ = store.Try(func() {
			if len(ledger.ServicesOf(tx, name)) == 0 {
				mounted[name] = append(mounted[name], volumesOfRemovedStack(tx, name)...)
			}
		})
	}
	return mounted
}

// volumesOfRemovedStack returns those of the revision that a rollback brings back, and of the deploys that have failed since.
func volumesOfRemovedStack(tx store.ReadTx, name string) (names []string) {
	st := ledger.Stacks.Get(tx, name).Value
	if st.PurgedAt == st.Latest() {
		return nil
	}

	for _, number := range slices.Backward(st.Revisions) {
		id := project.ID(name, number)
		services := ledger.Revisions.Get(tx, id).Value.Services
		for _, svc := range services {
			names = append(names, mountedVolumes(svc.ID, svc.Spec)...)
		}

		if rec := ledger.Load(tx, id); rec != nil && rec.IsGood() && len(services) > 0 {
			break
		}
	}
	return names
}

// mountedVolumes fills in what templates say of the service. Otherwise "{{.Service.Name}}_data" would match the volumes of every stack.
func mountedVolumes(serviceID string, spec *swarm.ServiceSpec) []string {
	names := store.LocalVolumes(spec)
	for _, m := range volume.ClusterMounts(spec.TaskTemplate.ContainerSpec) {
		names = append(names, m.Source)
	}

	const open = "{{.}}" // It stays a template, and so matches any text.
	anyTask := api.TemplateTask{
		ServiceID: serviceID, ServiceName: spec.Name, ServiceLabels: spec.Labels,
		ID: open, NodeID: open, Hostname: open, Architecture: open, OS: open,
	}
	for i, name := range names {
		if !volume.IsTemplate(name) {
			continue
		}
		if narrowed, err := api.ExpandTemplate(name, anyTask.Values(), nil); err == nil {
			names[i] = narrowed
		}
	}
	return names
}

// releaseVolumes notes that a stack was removed with its data at a revision. A deploy that has begun since has a later one.
func (s *server) releaseVolumes(ctx context.Context, name string, revision uint64) error {
	if revision == 0 {
		return nil // It has no history, or none that decodes.
	}

	return s.update(ctx, func(tx store.WriteTx) error {
		doc := ledger.Stacks.Get(tx, name)
		if doc.Value.Latest() == revision && doc.Value.PurgedAt != revision {
			doc.Value.PurgedAt = revision
			tx.Add(ledger.Stacks.Expect(name, doc.Version), ledger.Stacks.Put(name, doc.Value))
		}
		return nil
	})
}
