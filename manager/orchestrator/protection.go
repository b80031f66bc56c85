package orchestrator

import (
	"bytes"
	"cmp"
	"iter"
	"maps"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/protection"
	"skein/manager/store"
)

// This file carries the policies of volumes and the gates of routes through the rollback of one service. Package protection has the rules.

// PolicyWrite is the write of a service that changes in nothing but its policies.
type PolicyWrite struct {
	Expect *api.Change
	Put    *api.Change
}

// KeepProtection completes the record of a rollback, before NoteRollback. If the earlier spec does not mount a protected volume, another
// service of the stack may take the policy over: those writes belong into the same transaction.
func KeepProtection(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) (writes []PolicyWrite, warnings []string) {
	earlier := decodeSpec(rec.SpecJson)
	routesChange := !maps.Equal(protection.RouteLabels(old.Spec), protection.RouteLabels(earlier))
	if !routesChange && len(protection.Labels(old.Spec)) == 0 && len(protection.Labels(earlier)) == 0 {
		return nil, nil
	}
	change := protection.Change{Before: []*swarm.ServiceSpec{old.Spec}, After: []*swarm.ServiceSpec{earlier}}
	others := OthersOfStack(tx, old)
	for _, other := range others {
		change.Before = append(change.Before, other.Spec)
		if other.Job() { // Writing a job would run it.
			change.Untouched = append(change.Untouched, other.Spec)
		} else {
			change.After = append(change.After, other.Spec)
		}
	}
	neighbours := routesOutsideStacks(tx, old)
	change.Before = append(change.Before, neighbours...)
	change.Untouched = append(change.Untouched, neighbours...)
	decision := protection.RollBack(change, SpecHistory(tx, append([]*store.Service{old}, others...)))
	if spec := decision.ApplyTo(earlier); spec != earlier {
		replaceEarlierSpec(tx, old, rec, spec)
	}
	for _, other := range others {
		if spec := decision.ApplyTo(other.Spec); spec != other.Spec {
			writes = append(writes, WritePolicies(tx, other, spec, "the rollback of service "+old.Name))
		}
	}
	return writes, decision.Warnings()
}

// routesOutsideStacks returns, for a service in no stack, the others that are in none, with nothing but their routes. They may share a host.
func routesOutsideStacks(tx store.ReadTx, svc *store.Service) (specs []*swarm.ServiceSpec) {
	if svc.Spec.Labels[api.StackLabel] != "" {
		return nil
	}
	for _, other := range tx.Services() {
		if other.Id != svc.Id && other.Spec.Labels[api.StackLabel] == "" {
			specs = append(specs, &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: other.Name, Labels: protection.RouteLabels(other.Spec)}})
		}
	}
	return specs
}

func replaceEarlierSpec(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord, spec *swarm.ServiceSpec) {
	// The store finds the credentials of an earlier spec only while that is unchanged.
	if len(rec.RegistryAuth) == 0 {
		tx.Revisions(old.Id, func(r *api.Revision) bool {
			if bytes.Equal(r.SpecJson, rec.SpecJson) {
				rec.RegistryAuth = []byte(cmp.Or(string(r.RegistryAuth), "{}"))
			}
			return len(rec.RegistryAuth) == 0
		})
	}
	rec.SpecJson = mustJSON(*spec)
	// If there is nothing else to undo, the rollback still is a revision. Otherwise the next one would stop at the same place.
	if bytes.Equal(rec.SpecJson, old.SpecJson) {
		rec.ForceUpdate = old.ForceUpdate + 1
	}
}

// WritePolicies gives a service a spec that differs only in policies. Like scaling, that replaces no task and disturbs no update.
func WritePolicies(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec, cause string) PolicyWrite {
	rec := proto.CloneOf(svc.ServiceRecord)
	rec.SpecJson = mustJSON(*spec)
	rec.Author = AuthorSkein
	rec.Note = "protection of volumes and routes after " + cause
	NoteUpdate(tx, svc, rec)
	return PolicyWrite{
		Expect: api.Expecting("service", svc.Id, svc.Meta.GetVersion()),
		Put:    &api.Change{Kind: &api.Change_PutService{PutService: rec}},
	}
}

// OthersOfStack returns the other services of a service's stack; none if it is in no stack.
func OthersOfStack(tx store.ReadTx, svc *store.Service) (others []*store.Service) {
	stack := svc.Spec.Labels[api.StackLabel]
	if stack == "" {
		return nil
	}
	for _, other := range tx.Services() {
		if other.Id != svc.Id && other.Spec.Labels[api.StackLabel] == stack {
			others = append(others, other)
		}
	}
	return others
}

// SpecHistory yields the specs that each service has had, its newest first.
func SpecHistory(tx store.ReadTx, services []*store.Service) iter.Seq[*swarm.ServiceSpec] {
	return func(yield func(*swarm.ServiceSpec) bool) {
		for _, svc := range services {
			more := true
			tx.Revisions(svc.Id, func(r *api.Revision) bool {
				more = yield(decodeSpec(r.SpecJson))
				return more
			})
			if !more {
				return
			}
		}
	}
}
