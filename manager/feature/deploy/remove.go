package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/previewstate"
	"skein/manager/store/stopstate"
	"skein/manager/store/versions"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// Removal removes the services, secrets, configs and networks of a stack. Its volumes, its record and its rotated secrets stay, so the
// next deploy finds the data together with the passwords that open it. Other secrets and configs are set aside for a rollback.
type Removal struct {
	Stack  string
	Author string
	// Purge also deletes the rotated secrets, and sets nothing aside. It goes with the deletion of the volumes.
	Purge bool
	// Owns, if set, must also accept the name of a secret, config or network. Otherwise the stack's label is enough.
	Owns func(name string) bool
}

func removalOf(r feature.Request) Removal {
	return Removal{Stack: r.Ref, Author: r.Author.String(), Purge: r.Query.Get(project.PurgeQuery) == "1"}
}

func (s *server) removeStack(ctx context.Context, r feature.Request) (endpoint.StackRemoval, error) {
	removal := removalOf(r)
	var lastRevision uint64
	_ = s.Store.View(func(tx store.ReadTx) {
		// A record that does not decode holds no volume, so it needs no release.
		_ = store.Try(func() { lastRevision = ledger.Stacks.Get(tx, r.Ref).Value.Latest() })
	})

	outcome, err := removal.Run(ctx, s.Env)
	if err == nil && removal.Purge {
		err = s.releaseVolumes(ctx, r.Ref, lastRevision)
	}
	if err != nil {
		return outcome, err
	}

	_ = s.Store.View(func(tx store.ReadTx) {
		// A history that does not decode offers no way back, and the removal has succeeded all the same.
		_ = store.Try(func() { outcome.CanRollBack = !removal.purges(tx) && canBringBack(tx, r.Ref) })
	})
	return outcome, nil
}

// describe tells a user who may remove the stack what that would do. removedTogether are the stacks that go with it.
func (r Removal) describe(tx store.ReadTx, removedTogether []string, author api.Author, out *project.Stack) {
	user := review.UserOf(tx, author)
	if !user.MayDeploy(r.Stack) {
		return
	}

	removed := ledger.Capture(tx, r.Stack)
	for _, id := range ledger.SortedKeys(removed.Data) {
		d := tx.Dependency(id)
		if r.keeps(tx, d) {
			out.SecretsKept = append(out.SecretsKept, d.Name)
			delete(removed.Data, id)
		} else if versions.WasRotated(tx, d) {
			out.SecretsLost = append(out.SecretsLost, d.Name)
		}
	}
	slices.Sort(out.SecretsKept)
	slices.Sort(out.SecretsLost)

	out.RemovalNotices = review.RemovalNotices(tx, r.Stack, removed, removedTogether, user)
	out.Removable = len(r.Objects(tx))
}

// purges is also true for a preview, which leaves nothing behind, whichever command removes it.
func (r Removal) purges(tx store.ReadTx) bool {
	return r.Purge || tx.Document(previewstate.Records.ID(r.Stack)) != nil
}

func (r Removal) keeps(tx store.ReadTx, d *store.Dependency) bool {
	return !r.purges(tx) && versions.WasRotated(tx, d)
}

// Objects lists what the removal takes, services first.
func (r Removal) Objects(tx store.ReadTx) []endpoint.StackObject {
	if r.Stack == "" {
		return nil // Everything that is in no stack would match.
	}
	var list []endpoint.StackObject
	for _, svc := range ledger.ServicesAndOneOffs(tx, r.Stack) {
		list = append(list, endpoint.StackObject{Kind: ledger.KindService, Name: svc.Name, ID: svc.Id})
	}
	slices.SortFunc(list, func(a, b endpoint.StackObject) int { return cmp.Compare(a.Name, b.Name) })
	belongs := func(name string, labels map[string]string) bool {
		return labels[api.StackLabel] == r.Stack && (r.Owns == nil || r.Owns(name))
	}
	for _, d := range slices.Concat(tx.Dependencies(store.KindSecret), tx.Dependencies(store.KindConfig)) {
		var spec swarm.Annotations
		if json.Unmarshal(d.SpecJson, &spec) == nil && belongs(d.Name, spec.Labels) && !r.keeps(tx, d) {
			list = append(list, endpoint.StackObject{Kind: d.Kind, Name: d.Name, ID: d.Id})
		}
	}
	if r.purges(tx) {
		for _, aside := range versions.AllAside(tx, r.Stack) {
			// One whose name the stack uses again goes with its successor.
			isListed := func(o endpoint.StackObject) bool { return o.Kind == aside.Kind && o.Name == aside.Name }
			if !slices.ContainsFunc(list, isListed) {
				list = append(list, endpoint.StackObject{Kind: aside.Kind, Name: aside.Name, ID: aside.ID})
			}
		}
	}
	for _, n := range tx.Networks() {
		if belongs(n.Name, n.Labels) {
			list = append(list, endpoint.StackObject{Kind: ledger.KindNetwork, Name: n.Name, ID: n.Id})
		}
	}
	return list
}

// Run removes all that can be removed, unless the stack is locked. It keeps no state, so it can be repeated at any time.
func (r Removal) Run(ctx context.Context, env feature.Env) (endpoint.StackRemoval, error) {
	var outcome endpoint.StackRemoval
	if err := r.keepHandUpdates(ctx, env.Store); err != nil {
		return outcome, err
	}

	ordered, cancel := context.WithTimeout(ctx, dependantsWait)
	defer cancel()
	var gone []*store.Service // in earlier rounds
	for conflicts := 0; conflicts < ledger.MaxAttempts; {
		if err := ctx.Err(); err != nil {
			return outcome, err
		}
		var round removalRound
		var steps []removalStep
		var locked error
		undecodable := env.Store.View(func(tx store.ReadTx) {
			locked = lockAgainstRemoval(tx, r.Stack)
			round = r.nextRound(tx, ordered.Err() == nil)
			steps = r.steps(tx, round, gone)
		})
		if err := cmp.Or(undecodable, locked); err != nil {
			return outcome, err
		}
		var txns []*api.Txn
		for _, step := range steps {
			txns = append(txns, &api.Txn{Changes: step.changes})
		}
		_, refusals, err := env.Store.Batch(ctx, txns)
		if err != nil {
			return outcome, err
		}
		outcome.Left = nil
		for i, step := range steps {
			for _, o := range step.objects {
				if refusals[i] == nil {
					env.Log.Info(o.Kind+" removed", "name", o.Name, "stack", r.Stack, "author", r.Author)
					outcome.Removed = append(outcome.Removed, o)
				} else if !errdefs.IsNotFound(refusals[i]) {
					o.Problem = refusals[i].Error()
					outcome.Left = append(outcome.Left, o)
				}
			}
		}
		switch refusal := refusals[0]; {
		case store.LostRace(refusal) || errdefs.IsNotFound(refusal):
			conflicts++ // A deploy, a lock or another removal has come in between.
		case refusal != nil || round.last:
			return outcome, refusal
		default:
			gone = append(gone, round.services...)
			round.awaitDependants(ordered, env.Store)
		}
	}
	return outcome, errkind.Conflict("stack %s kept changing while it was being removed: try again", r.Stack)
}

func lockAgainstRemoval(tx store.ReadTx, name string) error {
	if lock := ledger.Stacks.Get(tx, name).Value.Lock; lock != nil {
		return errkind.Conflict("%s", lock.AgainstRemoval(name))
	}
	return nil
}

// removalStep is one transaction of a removal.
type removalStep struct {
	objects []endpoint.StackObject
	changes []*api.Change
}

// steps begins with one for all services of the round. Each other object has its own, so that one which others use keeps no other from going.
func (r Removal) steps(tx store.ReadTx, round removalRound, gone []*store.Service) []removalStep {
	unchanged := ExpectNone(tx, r.Stack)
	steps := []removalStep{{changes: slices.Concat(r.endDeploy(tx), r.keepGates(tx), r.keepBackups(tx, gone), volumes.ForgetDeploy(tx, r.Stack), []*api.Change{unchanged})}}
	if round.last && dependson.Of(tx, r.Stack) != nil {
		steps[0].changes = append(steps[0].changes, dependson.Stacks.Delete(r.Stack))
	}
	if round.last && tx.Document(stopstate.Records.ID(r.Stack)) != nil {
		steps[0].changes = append(steps[0].changes, stopstate.Records.Delete(r.Stack))
	}
	toSetAside := r.dataToSetAside(tx)
	for _, o := range r.Objects(tx) {
		if !round.takes(o.ID) {
			continue
		}
		if o.Kind != ledger.KindService {
			steps = append(steps, removalStep{changes: []*api.Change{unchanged}})
		}
		last := &steps[len(steps)-1]
		last.objects = append(last.objects, o)
		last.changes = append(last.changes, r.deletionOf(tx, o, toSetAside[plan.DataName{Kind: o.Kind, Name: o.Name}])...)
	}
	return steps
}

// endDeploy ends a deploy in progress, whose next step or rollback would create services again.
func (r Removal) endDeploy(tx store.ReadTx) []*api.Change {
	writes := &ledger.Collector{ReadTx: tx}
	undecodable := store.Try(func() {
		if last := ledger.LoadLatest(tx, r.Stack); last != nil && !last.State.Done() {
			last.End(writes, project.Failed, &project.Cause{Message: "the stack was removed by " + r.Author})
			last.Save(writes)
		}
	})
	if undecodable != nil {
		return nil // Such a deploy takes no further step either.
	}
	return writes.Changes
}

// keepGates leaves the passwords and allowlists of routes to the next deploy, which will serve the same data again.
func (r Removal) keepGates(tx store.ReadTx) []*api.Change {
	writes := &ledger.Collector{ReadTx: tx}
	// A document that does not decode must not keep a stack from being removed.
	_ = store.Try(func() {
		if current := ledger.Capture(tx, r.Stack); r.Stack != "" && len(current.Services) > 0 {
			ledger.NoteRoutes(writes, r.Stack, current, false)
		}
	})
	return writes.Changes
}

// keepBackups leaves the backup settings with the volumes, which stay. Services of earlier rounds still have their say.
func (r Removal) keepBackups(tx store.ReadTx, gone []*store.Service) []*api.Change {
	if r.Stack == "" {
		return nil
	}
	return volumes.LeaveSettings(tx, append(ledger.ServicesOf(tx, r.Stack), gone...)...)
}

func (r Removal) deletionOf(tx store.ReadTx, o endpoint.StackObject, setsAside bool) []*api.Change {
	switch o.Kind {
	case ledger.KindService:
		return []*api.Change{{Kind: &api.Change_DeleteService{DeleteService: o.ID}}}
	case ledger.KindNetwork:
		return []*api.Change{{Kind: &api.Change_DeleteNetwork{DeleteNetwork: o.ID}}}
	}

	writes := &ledger.Collector{ReadTx: tx}
	d := tx.Dependency(o.ID)
	if d == nil { // An earlier removal has set it aside.
		aside, _ := versions.FindAside(tx, r.Stack, o.Kind, o.Name)
		aside.Discard(writes)
		return writes.Changes
	}

	if setsAside {
		versions.SetAside(writes, d)
	} else {
		versions.Forget(writes, d)
	}
	writes.Add(&api.Change{Kind: &api.Change_DeleteDependency{DeleteDependency: &api.DependencyRef{Kind: o.Kind, Id: o.ID}}})
	return writes.Changes
}
