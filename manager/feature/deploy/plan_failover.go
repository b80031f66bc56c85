package deploy

import (
	"context"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/feature/survival"
	"skein/manager/store"
)

// noteFailover finds the services that can fail over so far. It must run before the plan writes to its copy of the cluster.
func (p *planner) noteFailover(context.Context) error {
	var ids []string
	for _, name := range keys(p.before.Services) {
		ids = append(ids, p.before.Services[name].ID)
	}

	p.view(func(tx store.ReadTx) {
		ties := survival.Ties(tx, ids, time.Now())
		for _, id := range ids {
			if tie, runs := ties[id]; runs && !preventsFailover(tie) {
				p.couldFailOver = append(p.couldFailOver, id)
			}
		}
	})
	return nil
}

// warnOfEndedFailover names the services that this deploy ties to one node. That is often meant, so nobody is asked.
func (p *planner) warnOfEndedFailover(context.Context) error {
	p.view(func(tx store.ReadTx) {
		ties := survival.Ties(tx, p.couldFailOver, time.Now())
		for _, id := range p.couldFailOver {
			if tie := ties[id]; preventsFailover(tie) {
				p.event(project.Warns, "%s: this deploy ends failover: %s. To keep it, %s", tx.Service(id).Name, tie.Text, tie.Fix)
			}
		}
	})
	return nil
}

// preventsFailover does not count a standby copy that has yet to be made, as that of every new volume has.
func preventsFailover(tie *health.Risk) bool {
	return tie != nil && tie.Cause != health.RiskStandbyNotReady
}
