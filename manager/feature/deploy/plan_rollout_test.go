package deploy

import (
	"testing"

	"skein/manager/api/project"
)

func TestPlanDescribesTheRollout(t *testing.T) {
	const startFirst, tests = "shop_web start-first, two versions side by side for about ", "; test requests: GET a.test/"
	withProxies(t, 0, func(p *proxies) {
		db := app("db", "v1")
		if got := p.plan(shop(routedWeb("v1"), db)).Rollout; got != "" {
			p.Errorf("a new stack: %q", got)
		}
		p.establish(routedWeb("v1"), db)
		for want, next := range map[string]project.Project{
			"":                           shop(routedWeb("v1", replicas(2)), db),
			startFirst + "5s" + tests:    shop(routedWeb("v2"), db),
			startFirst + "1m30s" + tests: shop(routedWeb("v2", with(`"UpdateConfig":{"Monitor":90000000000}`)), db),
			startFirst + "5s":            shop(routedWeb("v2", noComparison), db),

			"shop_db stop-first, one version at a time" + tests: shop(routedWeb("v1"), app("db", "v2")),
		} {
			if got := p.plan(next).Rollout; got != want {
				p.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
