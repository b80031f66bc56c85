// This file has what plans do about the logins of databases. Package dblogin has the rules.

package plan

import (
	"context"
	"slices"

	"skein/manager/api/project"
	"skein/manager/dblogin"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/feature/logins"
	"skein/manager/store"
)

// tryLogins asks the databases whose logins the plan changes. It waits for nodes, so it runs outside the turn of plans.
func (m *Maker) tryLogins(ctx context.Context, p *planner) error {
	isJudged := p.Intent.BringsFiles() || p.Intent == project.IntentVariables
	if !isJudged || p.isPreview || len(p.plan.Changes) == 0 {
		return nil
	}

	var changes []dblogin.Change
	err := m.Store.View(func(before store.ReadTx) {
		p.view(func(planned store.ReadTx) {
			changes = dblogin.ChangesOfDeploy(
				dblogin.Stack{View: before, Specs: p.former(before).SpecsByName()},
				dblogin.Stack{View: planned, Specs: p.target.SpecsByName()},
			)
		})
	})
	if err != nil || len(changes) == 0 {
		return err
	}

	if err := logins.Try(ctx, m.Env, changes); err != nil {
		return err
	}

	// The images refuse to set up a volume without a password, or with MYSQL_USER=root. Whoever repairs that has no login to change.
	return m.Store.View(func(tx store.ReadTx) {
		p.facts.Logins = slices.DeleteFunc(changes, func(c dblogin.Change) bool {
			return c.Outcome == dblogin.NotRunning && ledger.HasNeverWorked(tx, p.Stack, c.Service)
		})
	})
}

// judgeVariables is the gate for "skein env", which shows no plan.
func (p *planner) judgeVariables() error {
	err := p.cluster.View(func(tx store.ReadTx) { p.risks = review.Find(p.asChange(tx), review.AfterPlan) })
	if err != nil {
		return err
	}
	return dblogin.Refuse(p.risks, p.Client.Allow, "skein env")
}

// dataWithAcceptedLogins returns the ids of the secrets and configs that a rollback leaves at their current version for a login's sake.
func (p *planner) dataWithAcceptedLogins(tx store.ReadTx) map[string]bool {
	accepted := ledger.AcceptedLogins(tx, p.Stack)

	kept := map[string]bool{}
	for id, earlier := range p.Earlier.Data {
		kept[id] = accepted.KeepsVersion(id, earlier.Version)
	}
	return kept
}

// keepLoginValues gives the source of a rollback the logins that it keeps, as keepValues does for other credentials.
func keepLoginValues(accepted dblogin.Logins, source *project.Source, inForce project.Source) {
	for name, earlier := range source.Values {
		source.Values[name] = accepted.Carry(earlier, inForce.Values[name])
	}
}
