package control

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/redact"
	"skein/manager/api/specfields"
	"skein/manager/auth/authz"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/revisionnote"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const (
	// maxRevisions bounds the revisions of one answer; ask for those before the last of them.
	maxRevisions = 1000
	// maxRevisionBytes bounds what their specs may hold.
	maxRevisionBytes = 16 << 20
	// optionComment is the label that says why a service was changed. It is part of the spec: stock clients can set it.
	optionComment = "skein.comment"
)

// author names who makes a request.
func author(ctx context.Context) string {
	c, _ := authz.CallerFrom(ctx)
	return c.Author()
}

// ListRevisions shows what a service was, the newest first.
func (s *Server) ListRevisions(ctx context.Context, r *api.RevisionsRequest) (*api.Objects, error) {
	limit := cmp.Or(int(min(r.Limit, maxRevisions)), maxRevisions)
	if len(r.Numbers) > limit {
		return nil, errkind.Invalid("%d revisions are asked for at once: the limit is %d", len(r.Numbers), limit)
	}
	var found []*api.Revision // one more than is shown: the last one's changes are against it
	var current uint64
	var lastGood *uint64
	var adjusts bool
	var hidden *redact.Values
	err := s.read(ctx, func(tx store.ReadTx) error {
		svc, err := tx.FindService(r.Ref)
		if err != nil {
			return err
		}
		if !r.ShowCredentials {
			hidden = appvars.ConfidentialInSpecs(tx, svc.Spec.Labels[api.StackLabel], nil, nil)
			hidden.AddPublic(svc.Spec)
		}
		current = svc.Revision
		lastGood = lastGoodNumber(tx, svc)
		adjusts = lineage.SameVersion(svc.Previous, svc.Spec) && !sameSettings(svc.Previous, svc.Spec)
		found = pick(tx, svc, r, limit)
		for _, n := range r.Numbers {
			if !slices.ContainsFunc(found, func(f *api.Revision) bool { return f.Number == n }) {
				return noRevision(svc, n)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := newPage(0)
	for i, rev := range found {
		if !asked(r, rev.Number) || (i == len(found)-1 && len(found) > limit) {
			continue
		}
		var before *api.Revision
		if i+1 < len(found) && found[i+1].Number < rev.Number {
			before = found[i+1]
		}
		one := revisionObject(rev, before, hidden)
		one.Current = rev.Number == current
		if one.Current {
			one.LastGood = lastGood
			one.Adjusts = adjusts
		}
		if len(r.Numbers) > 0 {
			one.Spec = rev.SpecJson
		}
		if len(r.Numbers) == 2 {
			isOther := func(other *api.Revision) bool { return other != rev && asked(r, other.Number) }
			if other := slices.IndexFunc(found, isOther); other >= 0 {
				one.FromOther = specfields.History(found[other].SpecJson, rev.SpecJson, hidden)
			}
		}
		if err := out.add("", one); err != nil {
			return nil, err
		}
	}
	return out.out, nil
}

// pick takes the revisions a request is about, and after each the one before it.
func pick(tx store.ReadTx, svc *store.Service, r *api.RevisionsRequest, limit int) (found []*api.Revision) {
	size, wanted := 0, false
	tx.Revisions(svc.Id, func(rev *api.Revision) bool {
		if r.Before != 0 && rev.Number >= r.Before {
			return true
		}
		is := asked(r, rev.Number)
		if is || wanted {
			found = append(found, rev)
			size += len(rev.SpecJson)
		}
		wanted = is
		return len(found) <= limit && size <= maxRevisionBytes
	})
	return found
}

func asked(r *api.RevisionsRequest, number uint64) bool {
	return len(r.Numbers) == 0 || slices.Contains(r.Numbers, number)
}

func noRevision(svc *store.Service, n uint64) error {
	return errkind.NotFound("service %s has no revision %d: the newest is %d, and the oldest ones go when the history of the service gets too large", svc.Name, n, svc.Revision)
}

func revisionObject(rev, before *api.Revision, hidden *redact.Values) endpoint.Revision {
	out := endpoint.Revision{Number: rev.Number, CreatedAt: time.Unix(0, rev.Created).UTC(), Author: rev.Author, Note: rev.Note}
	var spec, old swarm.ServiceSpec
	_ = json.Unmarshal(rev.SpecJson, &spec) // the store has decoded it before
	if before != nil {
		_ = json.Unmarshal(before.SpecJson, &old)
		out.Changes = specfields.History(before.SpecJson, rev.SpecJson, hidden)
	}
	if c := spec.Labels[optionComment]; c != old.Labels[optionComment] {
		out.Comment = c
	}
	return out
}

// lastGoodNumber is the value of endpoint.Revision.LastGood.
func lastGoodNumber(tx store.ReadTx, svc *store.Service) *uint64 {
	if !lineage.KeepsLineage(svc) {
		return nil
	}
	if target := lineage.LastGood(tx, svc); target != nil {
		return &target.Revision
	}
	if sameSettings(svc.Previous, svc.Spec) && lineage.SameVersion(svc.Previous, svc.Spec) {
		return nil // There is only a restart to undo. That does no harm, so clients may use Docker's rollback.
	}
	return new(uint64)
}

func sameSettings(a, b *swarm.ServiceSpec) bool {
	return maps.Equal(revise.SettingsOf(a), revise.SettingsOf(b))
}

// requestedLastGood returns the last good version if that is what a rollback asks for, and nil if it asks for a revision as it was.
// The caller's rights were checked for the named or the previous revision, so it never returns another version.
func requestedLastGood(tx store.ReadTx, svc *store.Service, r *api.UpdateRequest) (*lineage.RollbackTarget, error) {
	if r.Rollback == endpoint.RollbackLastGood {
		target := lineage.LastGood(tx, svc)
		if target == nil || target.Revision != r.RollbackTo {
			return nil, errkind.Conflict("revision %d is not the last good one of service %s: read its history and try again", r.RollbackTo, svc.Name)
		}
		return target, nil
	}
	// Docker's rollback undoes the last write, whatever it was. It needs help only if that write fell into an unfinished update.
	overlapped := r.RollbackTo == 0 && svc.Lineage.GetKeepsPrevious()
	target := lineage.AfterFailure(tx, svc)
	if overlapped && target != nil && lineage.SameVersion(target.Spec, svc.Previous) {
		return target, nil
	}
	return nil, nil
}

// findRevision returns nil for a revision that is not kept.
func findRevision(tx store.ReadTx, serviceID string, number uint64) (found *api.Revision) {
	tx.Revisions(serviceID, func(r *api.Revision) bool {
		if r.Number == number {
			found = r
		}
		return r.Number > number
	})
	return found
}

// rolledBack is the write of the earlier spec that a request asks for. Other services that take over policies of volumes are
// written to tx.
func (s *Server) rolledBack(tx store.WriteTx, old *store.Service, request *api.UpdateRequest) (put *api.Change, warnings []string, _ error) {
	lastGood, err := requestedLastGood(tx, old, request)
	if err != nil {
		return nil, nil, err
	}
	to := request.RollbackTo
	rec := proto.Clone(old.ServiceRecord).(*api.ServiceRecord)
	if asksForRestoredSpec(tx, old, to) {
		put, warning := lineage.ConfirmRollback(tx, old, rec)
		rec.UpdateStatus = s.requestedRollback(old)
		return put, []string{warning}, nil
	}

	which, note := "previous spec", ""
	switch {
	case lastGood != nil:
		lastGood.WriteTo(rec)
		to = lastGood.Revision
		which = fmt.Sprintf("revision %d", to)
		note = revisionnote.ManualRollbackPrefix + which
	case to != 0:
		found := findRevision(tx, old.Id, to)
		if found == nil {
			return nil, nil, noRevision(old, to)
		}
		rec.SpecJson, which = found.SpecJson, fmt.Sprintf("revision %d", to)
		note = revisionnote.ManualRollbackPrefix + which
	case old.Previous == nil:
		return nil, nil, errkind.Precondition("service %s does not have a previous spec", old.Name)
	default:
		rec.SpecJson = old.PreviousSpecJson
		note = revisionnote.ManualRollbackPrefix + fmt.Sprintf("revision %d", old.ServiceRecord.Previous)
	}
	var spec swarm.ServiceSpec
	if err := json.Unmarshal(rec.SpecJson, &spec); err != nil {
		return nil, nil, errkind.DataLoss("service %s: its %s cannot be read: %v", old.Name, which, err)
	}
	if bytes.Equal(rec.SpecJson, old.SpecJson) {
		return nil, nil, errkind.Precondition("service %s: its %s is the same as its current one", old.Name, which)
	}
	for _, id := range store.DependencyIDs(&spec) {
		if tx.Dependency(id) == nil {
			return nil, nil, errkind.Precondition("service %s cannot be rolled back: a secret or config of its %s (%s) is not there any more: update the service instead",
				old.Name, which, id)
		}
	}
	if err := versions.CheckKept(tx, &spec); err != nil {
		return nil, nil, errkind.Precondition("service %s cannot be rolled back to its %s: %v", old.Name, which, err)
	}
	for _, n := range spec.TaskTemplate.Networks {
		if _, err := networkID(tx, n.Target); err != nil {
			return nil, nil, errkind.Precondition("service %s cannot be rolled back: network %s of its %s is not there any more: update the service instead",
				old.Name, n.Target, which)
		}
	}
	rec.ForceUpdate, rec.Note = spec.TaskTemplate.ForceUpdate, note
	rollback := lineage.Rollback{Intent: revise.Exact, Revision: cmp.Or(to, old.ServiceRecord.Previous)}
	if request.Rollback == endpoint.RollbackLastGood {
		rollback.Intent = revise.BackToGood
		rollback.UndoesVariables = lastGood.UndoesVariables
	}
	put, others, warnings := rollback.WriteSpec(tx, old, rec)
	tx.Add(others...)
	if !old.Job() {
		rec.UpdateStatus = s.requestedRollback(old)
	}
	return put, warnings, nil
}

// asksForRestoredSpec reports whether a rollback to a revision asks for what an automatic rollback has done already. 0 is Docker's
// rollback, which finds no previous spec after an automatic one.
func asksForRestoredSpec(tx store.ReadTx, svc *store.Service, to uint64) bool {
	if lineage.UnconfirmedRollback(tx, svc) == nil {
		return false
	}
	if to == 0 {
		return svc.Previous == nil
	}

	target := findRevision(tx, svc.Id, to)
	return target != nil && bytes.Equal(target.SpecJson, svc.SpecJson)
}

// requestedRollback is the status with which a rollback by hand begins.
func (s *Server) requestedRollback(svc *store.Service) *api.UpdateStatus {
	return &api.UpdateStatus{
		ServiceId: svc.Id, State: string(swarm.UpdateStateRollbackStarted), Started: s.cfg.Now().UnixNano(), Message: "manually requested rollback",
		Reason: reason.Reason{Code: reason.Requested}.Encode(),
	}
}
