package plan

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// warnOfFailingServices has to run before the plan changes its copy of the cluster.
func (p *planner) warnOfFailingServices(context.Context) error {
	p.view(func(tx store.ReadTx) {
		fallback, _ := p.rec.ChooseFallback(tx, p.before, p.Checked != "")
		for _, name := range ledger.SortedKeys(p.before.Services) {
			stays := slices.ContainsFunc(p.Services, func(s project.Service) bool { return s.Spec.Name == name })
			if stays && ledger.FailsInFallback(tx, ledger.RealService(tx, name), fallback, time.Now()) {
				p.Event(project.Warns, `service %s is already failing. If it still fails, this deploy ends as failed, `+
					`but is not rolled back for it. See "skein why %[1]s"`, name)
			}
		}
	})
	return nil
}
