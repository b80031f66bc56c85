package deploy

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// request returns the deploy of a change. It has the services as they run, so it undoes nothing that was done by hand.
func (c *variableChange) request(tx store.ReadTx, app variables.App, effects []variables.Effect) *plan.Request {
	req := &plan.Request{
		Project: project.Project{Options: c.Options}, Intent: project.IntentVariables,
		Stack: c.stack, Author: c.author, ClaimedBy: c.claimedBy, Client: project.Review{Allow: c.allowed},
		Variables: &plan.Variables{Set: c.Set, StackWas: c.stackWas, Version: c.version, ApplyTo: c.applyTo},
	}
	deployed := ledger.LastDeployed(tx, c.stack)
	for _, name := range ledger.SortedKeys(app.Services) {
		spec, ofFile := app.Services[name], deployed.Services[name]
		if ledger.RunsWhenWritten(spec) {
			continue
		}
		req.Services = append(req.Services, project.Service{
			Spec: *spec, DependsOn: ofFile.DependsOn, Batches: ofFile.Pace.LeftToSkein,
			DefaultOrder: updatestate.Read(tx, tx.ServiceByName(name).Id).DefaultOrder,
		})
		req.Verified = append(req.Verified, api.ImagesOf(spec)...) // when it was deployed
	}
	changed := func(kind project.UseKind, all map[string]*swarm.SecretSpec) (list []swarm.SecretSpec) {
		for _, name := range ledger.SortedKeys(all) {
			if slices.ContainsFunc(effects, func(e variables.Effect) bool { return e.Kind == kind && e.Object == name && e.Changed }) {
				list = append(list, *all[name])
			}
		}
		return list
	}
	req.Secrets = changed(project.UseSecret, app.Secrets)
	req.Configs = changed(project.UseConfig, app.Configs)
	for _, e := range effects {
		// To name a variable, or to change it back, is consent. To import an unchanged .env after "secret update" is not.
		if e.Kind == project.UseSecret && (c.Explicit || c.Set[e.Variable] != app.Source.Values[e.Variable]) && e.Changed {
			req.RestoreSecrets = append(req.RestoreSecrets, e.Object)
		}
	}
	return req
}
