package drive

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// closeSending takes what docker stack deploy has written for the target of the deploy.
func (p *pass) closeSending() {
	// The command changes no content. A version that is new since it began is somebody's rotation, and not its to take back.
	target := ledger.Capture(p.tx, p.Stack).With(ledger.StackSettings{Data: p.Before.Data})
	changesTasks := false
	for _, st := range p.Steps {
		logged := st.Action != ""
		switch svc := p.service(st.Name); {
		case st.Written.IsZero() || svc == nil:
		case st.Revision == 0:
			st.Action = project.Create
		case svc.Revision > st.Revision:
			st.Action = project.Update
			target.Add(p.tx, atRevision(p.tx, svc, st.Revision+1)) // it may have rolled back by itself already
		}
		if st.Action != "" && !logged {
			p.LogStep(st, target.Services[st.Name].ID)
		}
		changesTasks = changesTasks || p.hasChangedTasks(st, target)
	}
	if !changesTasks {
		p.Site = nil
	}
	p.reviseAllSent(target)
	p.Policies = nil
	p.warnOfLostVariables(target)
	p.tx.Add(ledger.Revisions.Put(p.ID, target))
	p.Sending, p.Progress = time.Time{}, p.now
	p.wakeAt(p.now)
}

func atRevision(tx store.ReadTx, svc *store.Service, number uint64) ledger.Service {
	found := ledger.Service{ID: svc.Id, Spec: svc.Spec}
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		found.Spec, found.Auth = nil, r.RegistryAuth
		_ = json.Unmarshal(r.SpecJson, &found.Spec) // the store has decoded it before
		return r.Number > number
	})
	return found
}

// reviseAllSent revises the services of a docker stack deploy together, in the cluster and in its target. No single request could know
// whether a later one moves the protection of a volume or a route, or ends it.
func (p *pass) reviseAllSent(target ledger.Revision) {
	if len(p.Policies) == 0 && ledger.FormerRoutes(p.tx, p.Stack) == nil {
		return
	}
	p.SettleTransit(p.tx)
	change := ledger.ChangeOf(p.tx, p.Stack, revise.FromFile, revise.AllSent)
	change.FormerPolicies = p.Policies
	for _, svc := range change.InForce {
		if st := p.Step(svc.Name); st != nil && !st.Written.IsZero() && !ledger.RunsWhenWritten(svc.Spec) {
			change.Wanted = append(change.Wanted, revise.Wanted{Spec: svc.Spec, Mentions: st.Mentions})
		}
	}
	result := revise.Revise(p.tx, change)
	p.Warnings = append(p.Warnings, result.Texts()...)
	p.tx.Add(lineage.WriteLabels(p.tx, result.Services, "deploy "+p.ID)...)
	for _, revised := range result.Services {
		svc := target.Services[revised.Spec().Name]
		sent := svc.Spec
		svc.Spec = revised.Protect(sent)
		if ledger.InMaintenance(svc.Spec.Labels) && !ledger.InMaintenance(sent.Labels) { // A command has begun it since.
			svc.AskedLabels = ledger.WithoutMaintenance(svc.Spec.Labels)
		}
		target.Services[svc.Spec.Name] = svc
	}
}

// warnOfLostVariables is for docker stack deploy, which writes the services by itself.
func (p *pass) warnOfLostVariables(target ledger.Revision) {
	values := appvars.InForce(p.tx, p.Stack).Values()
	if len(values) == 0 {
		return
	}
	var lost []string
	app := ledger.AppOf(p.tx, target, ledger.SourceInForce(p.tx, p.Stack))
	app.Scopes = appvars.ScopesOf(p.tx, p.Stack)
	app.Recipients = appvars.InForce(p.tx, p.Stack).Recipients()
	for _, e := range app.Apply(values, ledger.SortedKeys(values)) {
		if e.Changed {
			lost = ledger.WithName(lost, e.Variable)
		}
	}
	if len(lost) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("docker stack deploy has replaced what was set for %.1000s: \"skein deploy\" brings it back", strings.Join(lost, ", ")))
	}
}
