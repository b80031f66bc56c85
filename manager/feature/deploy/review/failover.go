package review

import (
	"time"

	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/survival"
	"skein/manager/store"
)

// AbleToFailOver returns the ids of those services of a revision that can fail over.
func AbleToFailOver(tx store.ReadTx, r ledger.Revision) (able []string) {
	var ids []string
	for _, name := range ledger.SortedKeys(r.Services) {
		ids = append(ids, r.Services[name].ID)
	}

	ties := survival.Ties(tx, ids, time.Now())
	for _, id := range ids {
		if tie, runs := ties[id]; runs && !preventsFailover(tie) {
			able = append(able, id)
		}
	}
	return able
}

// EndedFailover names the services that this deploy ties to one node. That is often meant, so nobody is asked.
func EndedFailover(c *Change, to Reader) {
	ties := survival.Ties(c.Cluster, c.CouldFailOver, time.Now())
	for _, id := range c.CouldFailOver {
		if tie := ties[id]; preventsFailover(tie) {
			to.Event(project.Warns, "%s: this deploy ends failover: %s. To keep it, %s", c.Cluster.Service(id).Name, tie.Text, tie.Fix)
		}
	}
}

// preventsFailover does not count a standby copy that has yet to be made, as that of every new volume has.
func preventsFailover(tie *health.Risk) bool {
	return tie != nil && tie.Cause != health.RiskStandbyNotReady
}
