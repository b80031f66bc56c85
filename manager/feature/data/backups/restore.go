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
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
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
	defer b.noteRestoring(r)()

	// Dumps come first, since only a load shows which further volumes belong to its database.
	rest := slices.DeleteFunc(slices.Clone(r.plans), isOfDump)
	for _, plan := range r.plans {
		if !isOfDump(plan) {
			continue
		}
		loaded := b.carryOut(ctx, r, plan)
		outcomes = append(outcomes, loaded)
		for i := range rest {
			r.yieldToLoad(&rest[i], loaded)
		}
	}
	for _, plan := range rest {
		outcomes = append(outcomes, b.carryOut(ctx, r, plan))
	}
	return outcomes, nil
}

// order is what a node is asked to make of a backup, and the adoptions that switch it in afterwards.
type order struct {
	to        volume.Outcome
	request   *backuppb.RestoreRequest
	adoptions []volume.Request
}

// spareOf returns the spare that is to replace a volume, or "".
func (o order) spareOf(name string) string {
	if i := slices.IndexFunc(o.adoptions, func(a volume.Request) bool { return a.Name == name }); i >= 0 {
		return o.adoptions[i].Spare
	}
	return ""
}

func (b *Backups) carryOut(ctx context.Context, r restoration, plan volume.Plan) backup.Outcome {
	failure := func(err error) backup.Outcome { return outcome(plan.Volumes, "", err) }
	if plan.Refusal != "" {
		return failure(errors.New(plan.Refusal))
	}
	if plan.Skipped != "" {
		return outcome(plan.Volumes, "left as it is: "+plan.Skipped, nil)
	}
	unpacked, inner := splitInner(plan)
	o, err := b.prepare(r, unpacked)
	if err != nil {
		return failure(err)
	}
	for _, m := range inner {
		o.adoptions = append(o.adoptions, volume.Request{Name: m.Name, Node: o.to.NodeID, Identity: m.Identity, Force: true})
	}
	answer, err := b.send(ctx, o.to.NodeID, r.found, *unpacked.Point, o.request, r.Key)
	if err != nil {
		return failure(suggestOtherNode(err))
	}
	replaced := slices.Clone(plan.Volumes)
	if loadsDump(plan) {
		isUnused := func(a volume.Request) bool { return a.Name != plan.Volumes[0] && !slices.Contains(answer.Kept, a.Name) }
		o.adoptions = slices.DeleteFunc(o.adoptions, isUnused)
		for _, a := range o.adoptions {
			if !slices.Contains(replaced, a.Name) {
				replaced = append(replaced, a.Name)
			}
		}
	}
	done := fmt.Sprintf("restored on node %s from %s", o.to.Node, plan.Point)
	if plan.Source != "" {
		done += " (" + plan.Source + ")"
	}
	if r.As != "" {
		done += ", as " + r.As
	}
	adopted, err := b.Adopt(context.WithoutCancel(ctx), o.adoptions...)
	if err != nil {
		return failure(fmt.Errorf("%s, but its services do not use it yet: %w", done, err))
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

	restored := backup.Outcome{Subjects: replaced, Message: done, Undo: undoCommands(r.found.History, o.adoptions, adopted)}
	err = b.Store.View(func(tx store.ReadTx) { restored.LoginFix = r.loginFix(tx, plan) })
	if err != nil { // The data is in place, so the restore has not failed.
		restored.Message += "; the database's credentials could not be compared: " + err.Error()
	}
	return restored
}

func (b *Backups) prepare(r restoration, plan volume.Plan) (o order, err error) {
	var stack string
	if err := b.Store.View(func(tx store.ReadTx) { stack = r.stackOf(tx, plan.Volumes) }); err != nil {
		return o, err
	}
	if loadsDump(plan) {
		o, err = b.prepareLoad(r, plan)
	} else {
		o, err = b.prepareUnpacking(r, plan)
	}
	for i := range o.adoptions {
		o.adoptions[i].Stack = stack
	}
	return o, err
}

// prepareUnpacking returns the order to restore a backup of files.
func (b *Backups) prepareUnpacking(r restoration, plan volume.Plan) (o order, err error) {
	o.to, o.adoptions, err = b.destination(r, replacedMembers(plan))
	if err != nil {
		return o, err
	}
	o.request = &backuppb.RestoreRequest{}
	for _, name := range plan.Volumes {
		restored := &backuppb.RestoredVolume{Name: cmp.Or(r.As, o.spareOf(name))}
		if restored.Name == "" {
			return o, errkind.Conflict("%s is no folder of a deployed project: deploy first, or restore it with --as", name)
		}
		o.request.Volumes = append(o.request.Volumes, restored)
	}
	return o, nil
}

// undoCommands returns those that bring back the usable copies which some adoptions have replaced. before has the points as they were.
func undoCommands(before history.History, adoptions []volume.Request, adopted []volume.Outcome) (commands []string) {
	for i, out := range adopted {
		name := adoptions[i].Name
		for _, p := range before.Of(name) {
			switch {
			case p.Kind != volume.LivePoint || p.State != volume.Ready:
			case slices.Contains(out.Kept, p.Node):
				commands = append(commands, fmt.Sprintf("skein volume adopt %s %s", shellquote.Word(name), shellquote.Word(p.Node)))
			case p.NodeID == out.NodeID && out.Aside != "":
				// This one command also switches the volumes that were put aside with it.
				return []string{fmt.Sprintf("skein volume adopt --spare %s %s", shellquote.Word(out.Aside), shellquote.Word(name))}
			}
		}
	}
	return commands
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
	if plan.Point.Kind == volume.DumpPoint {
		return "", errkind.Invalid(`its backup is a dump: deploy without it, and then run "skein backup restore --into %s %s"`, shellquote.Word(r.As), shellquote.Word(request.Volumes[0]))
	}
	if plan.Refusal != "" {
		return "", errkind.Invalid("%s", plan.Refusal)
	}
	to, _, err := b.destination(r, plan.Point.Members)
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
func (b *Backups) destination(r restoration, members []volume.Member) (to volume.Outcome, adoptions []volume.Request, err error) {
	from := volume.Point{Members: members}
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
		request.Spare = catalog.SpareName(name, now)
		adoptions = append(adoptions, request)
	}
	return to, adoptions, nil
}

func takesTasks(n *store.Node) bool { return feature.IsReady(n) && n.Availability == "active" }

// send has a node make volumes of a backup. Unless that is a dump, the request has one volume for each member, in their order.
func (b *Backups) send(ctx context.Context, node string, found survey, from volume.Point, request *backuppb.RestoreRequest, key string) (answer *backuppb.Restored, err error) {
	s := found.opened[from.Target]
	b.countRestores(s.Name, 1)
	defer b.countRestores(s.Name, -1)
	request.Size = max(0, from.Size())
	if from.Kind != volume.DumpPoint { // A dump passes through the leader, as it did when it was saved.
		request.Repository = s.repository()
		for i, v := range request.Volumes {
			v.Snapshot = from.Members[i].File
		}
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
