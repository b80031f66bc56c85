package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// restore goes on after a failure: what can be brought back is.
func (b *Backups) restore(ctx context.Context, _ feature.Request, request backup.Restore) (outcomes []backup.Outcome, _ error) {
	r, err := b.planRestore(ctx, request)
	if err == nil && r.All {
		outcomes, err = b.restoreImages(ctx, r.Selection)
	}
	if err != nil {
		return nil, err
	}
	for _, plan := range r.plans {
		done, err := b.carryOut(ctx, r, plan)
		outcomes = append(outcomes, outcome(plan.Volumes, done, err))
	}
	return outcomes, nil
}

func (b *Backups) carryOut(ctx context.Context, r restoration, plan volume.Plan) (string, error) {
	if plan.Refusal != "" {
		return "", errors.New(plan.Refusal)
	}
	if plan.Skipped != "" {
		return "left as it is: " + plan.Skipped, nil
	}
	to, adoptions, err := b.destination(r, *plan.Point)
	if err != nil {
		return "", err
	}
	stack := r.Stack
	if svc := r.serviceOf(plan.Volumes); svc != nil {
		stack = svc.Spec.Labels[api.StackLabel]
	}
	request := &backuppb.RestoreRequest{}
	for _, name := range plan.Volumes {
		restored := &backuppb.RestoredVolume{Name: r.As}
		if i := slices.IndexFunc(adoptions, func(a volume.Request) bool { return a.Name == name }); i >= 0 {
			adoptions[i].Stack = stack
			restored.Name = adoptions[i].Spare
		}
		if restored.Name == "" { // A node of an older version switches no spare in, and replaces the volume by itself.
			restored = &backuppb.RestoredVolume{Name: name, Stack: stack}
			request.Replace = true
		}
		request.Volumes = append(request.Volumes, restored)
	}
	answer, err := b.send(ctx, to.NodeID, r.found, *plan.Point, request, r.Key)
	if err != nil {
		return "", suggestOtherNode(err)
	}
	done := fmt.Sprintf("restored on node %s from %s", to.Node, plan.Point)
	if r.As != "" {
		done += ", as " + r.As
	}
	adopted, err := b.Adopt(context.WithoutCancel(ctx), adoptions...)
	if err != nil {
		return "", fmt.Errorf("%s, but its services do not use it yet: %w", done, err)
	}
	aside := answer.Aside
	for _, out := range adopted {
		if out.Aside != "" {
			aside = append(aside, out.Aside)
		}
	}
	if len(aside) > 0 {
		done += "; the former data is kept as " + strings.Join(aside, ", ")
	}
	if len(adopted) > 0 && len(adopted[0].Kept) > 0 {
		done += "; the copy on " + strings.Join(adopted[0].Kept, ", ") + " is kept as a spare"
	}
	return done, nil
}

// suggestOtherNode adds the second way out to a node's refusal for lack of room.
func suggestOtherNode(err error) error {
	if api.ReasonOf(err).Code != reason.DiskFull {
		return err
	}
	return fmt.Errorf("%w, or name another node with --node", err)
}

// RestoreFor makes the new volume r.As for another stack, and says how. The cluster knows the volume when it returns.
func (b *Backups) RestoreFor(ctx context.Context, stack string, request backup.Restore) (string, error) {
	r, err := b.planRestore(ctx, request)
	if err != nil {
		return "", err
	}
	plan := r.plans[0]
	if plan.Point == nil {
		return "", cmp.Or(r.unlistedFor(request.Volumes[0]), errkind.NotFound("%s", plan.Refusal))
	}
	if plan.Refusal != "" {
		return "", errkind.Invalid("%s", plan.Refusal)
	}
	to, _, err := b.destination(r, *plan.Point)
	if err != nil {
		return "", err
	}
	restored := &backuppb.RestoreRequest{Volumes: []*backuppb.RestoredVolume{{Name: r.As, Stack: stack}}}
	if _, err := b.send(ctx, to.NodeID, r.found, *plan.Point, restored, r.Key); err != nil {
		return "", err
	}
	_, err = b.Adopt(context.WithoutCancel(ctx), volume.Request{Name: r.As, Node: to.NodeID})
	return fmt.Sprintf("restored on node %s from %s", to.Node, plan.Point), err
}

// destination returns the node that gets the volumes of a backup, and what makes them the services' data afterwards.
func (b *Backups) destination(r restoration, from volume.Point) (to volume.Outcome, adoptions []volume.Request, err error) {
	undecodable := b.Store.View(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, placement.Fits)
		node := r.Node
		isHeld := slices.ContainsFunc(targets.List(tx, ""), func(t store.Document[target]) bool { return t.Value.held(tx) })
		if isHeld && node == "" {
			node, err = b.nodeAfterRecovery(tx, catalog, r, from.Names())
			if err != nil {
				return
			}
		}
		if r.As == "" {
			to, adoptions, err = b.replacements(catalog, from, node, r.From)
			return
		}
		if len(catalog.Copies(r.As)) > 0 {
			err = errkind.Conflict("there is a volume %.200s already: choose another name", r.As)
			return
		}
		to, err = catalog.Target(volume.Request{Name: r.As, Node: node, Near: b.NodeID}, false)
	})
	return to, adoptions, cmp.Or(undecodable, err)
}

// nodeAfterRecovery returns a node of a recovered cluster on which the service of some volumes may run, this one if it can. Any other node
// must have reported since the recovery. Otherwise it is gone, or in a drill it belongs to the original cluster.
func (b *Backups) nodeAfterRecovery(tx store.ReadTx, catalog *volumes.Catalog, r restoration, names []string) (string, error) {
	svc := r.serviceOf(names)
	if svc == nil || r.As != "" {
		return b.NodeID, nil
	}
	if here := tx.Node(b.NodeID); here != nil && placement.Fits(svc.Spec, here) {
		return here.Id, nil
	}
	for _, n := range tx.Nodes() {
		if takesTasks(n) && catalog.HasReported(n.Id) && placement.Fits(svc.Spec, n) {
			return n.Id, nil
		}
	}
	return "", errkind.Conflict("service %s may run on no node that has joined since the cluster was recovered: join or label one that meets its constraints, "+
		"and run this again; or name a node with --node", svc.Name)
}

// replacements returns the one node for volumes that belong together, and the adoptions that replace their copies. node may be "".
func (b *Backups) replacements(catalog *volumes.Catalog, saved volume.Point, node, from string) (to volume.Outcome, adoptions []volume.Request, err error) {
	// The first volume chooses the node, and an anonymous one says least about where the service can run.
	isAnonymous := func(m volume.Member) bool { return volume.IsUnnamedName(m.Name) }
	named := slices.DeleteFunc(slices.Clone(saved.Members), isAnonymous)
	anonymous := slices.DeleteFunc(slices.Clone(saved.Members), func(m volume.Member) bool { return !isAnonymous(m) })
	now := time.Now()
	for _, m := range slices.Concat(named, anonymous) {
		name := m.Name
		request := volume.Request{Name: name, Node: cmp.Or(to.NodeID, node), Near: b.NodeID, Force: true, Identity: m.Identity}
		if len(copies(catalog, name)) > 1 {
			if from == "" {
				return to, nil, errkind.Invalid("volume %s has a copy on several nodes: restore each with --from NODE", name)
			}
			request.From = from
		}
		if to, err = catalog.Target(request, false); err != nil {
			return to, nil, err
		}
		request.Node = to.NodeID
		request.Spare = catalog.SpareName(name, to.NodeID, now)
		adoptions = append(adoptions, request)
	}
	return to, adoptions, nil
}

func takesTasks(n *store.Node) bool { return feature.IsReady(n) && n.Availability == "active" }

// send has a node make volumes of a backup. The request has one volume for each member, in their order.
func (b *Backups) send(ctx context.Context, node string, found survey, from volume.Point, request *backuppb.RestoreRequest, key string) (answer *backuppb.Restored, err error) {
	s := found.opened[from.Target]
	b.countRestores(s.Name, 1)
	defer b.countRestores(s.Name, -1)
	request.Repository = s.repository()
	request.Size = max(0, from.Size())
	for i, v := range request.Volumes {
		v.Snapshot = from.Members[i].File
	}
	err = b.nodes.Call(ctx, node, func(ctx context.Context, client backuppb.NodeBackupsClient) error {
		stream, err := client.Restore(ctx)
		if err != nil {
			return err
		}
		answer, err = upload(stream, func() error {
			if err := stream.Send(&backuppb.Piece{Restore: request}); err != nil || request.Repository != nil {
				return err
			}
			for _, m := range from.Members {
				err := s.get(ctx, nameOf(m), key, func(content io.Reader) error { return backuppb.Send(stream, copyFrom(content)) })
				if err != nil {
					return err
				}
			}
			return nil
		})
		return err
	})
	return answer, err
}

func (b *Backups) countRestores(target string, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.restores[target] += change
}
