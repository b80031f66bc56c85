package deploy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

func (p *proxies) respondWith(respond func(visit) reply) {
	p.locked(func() { p.respond = respond })
}

func TestFirstDeployNeedsAWorkingRoute(t *testing.T) {
	always := func(status int) func(visit) reply {
		return func(visit) reply { return reply{status: status} }
	}
	until := func(age time.Duration, status int) func(visit) reply {
		return func(v visit) reply {
			if v.age < age {
				return reply{status: status}
			}
			return okay
		}
	}
	onlyFor := func(works func(visit) bool) func(visit) reply {
		return func(v visit) reply {
			if works(v) {
				return okay
			}
			return serverError
		}
	}
	const secondRoute = `"Labels":{"skein.routes.1.host":"other.test"}`
	const startPeriod = `"TaskTemplate":{"ContainerSpec":{"Healthcheck":{"StartPeriod":120000000000}}}`

	for _, tc := range []struct {
		name     string
		spec     string
		respond  func(visit) reply
		visitors int
		timeout  time.Duration

		fails, warns string
		within       time.Duration
	}{
		{name: "a page", respond: always(200), within: 7 * time.Second},
		{name: "no front page", respond: always(404), within: 7 * time.Second},
		{name: "the app's own login", respond: always(401), within: 7 * time.Second},
		{name: "a refused host name", respond: always(400), warns: "allowed hosts"},
		{name: "a redirect loop", respond: always(307), warns: "redirect loop"},
		{name: "only errors", respond: always(500), fails: "gets 500 Internal Server Error", within: 40 * time.Second},
		{name: "only errors, behind an allowlist", spec: `"Labels":{"skein.routes.0.allow":"10.0.0.0/8"}`, respond: always(500), fails: "gets 500"},
		{name: "a closed port", respond: always(502), fails: "gets 502"},
		{name: "no response", respond: func(visit) reply { return reply{status: 200, took: time.Hour} }, fails: "no answer in time"},
		{name: "the timeout comes first", respond: always(500), timeout: 15 * time.Second, fails: "gets 500", within: 16 * time.Second},
		{name: "errors while it starts", respond: until(20*time.Second, 500)},
		{name: "errors within its start_period", spec: startPeriod, respond: until(100*time.Second, 500)},
		{name: "errors beyond its start_period", spec: startPeriod, respond: always(500), fails: "start_period", within: 130 * time.Second},
		{name: "a backend that starts slowly", respond: until(50*time.Second, 502)},
		{name: "two routes that start slowly", spec: secondRoute, respond: until(20*time.Second, 500)},
		{name: "one of two routes", spec: secondRoute, respond: onlyFor(func(v visit) bool { return v.host != "other.test" }), warns: "other.test returns 500"},
		{name: "visitors are served", visitors: 5, respond: onlyFor(func(v visit) bool { return !v.isTest }), warns: "returns 500"},
		{name: "maintenance mode", spec: `"Labels":{"skein.routes.0.maintenance":"true"}`, respond: always(500)},
		{name: "a redirect", spec: `"Labels":{"skein.routes.0.redirect":"elsewhere.test"}`, respond: always(500)},
		{name: "no replicas", spec: `"Mode":{"Replicated":{"Replicas":0}}`, respond: always(500)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withProxies(t, tc.visitors, func(p *proxies) {
				p.respondWith(tc.respond)
				first := shop(routedWeb("v1"))
				if tc.spec != "" {
					first = shop(routedWeb("v1", with(tc.spec)))
				}
				first.Timeout = tc.timeout

				want := project.Succeeded
				if tc.fails != "" {
					want = project.Failed
				}
				d := p.deploy(first, want)

				if tc.fails != "" && !strings.Contains(d.Cause.Message, tc.fails) {
					p.Errorf("cause %q, want %q in it", d.Cause.Message, tc.fails)
				}
				if got := strings.Join(d.Warnings, "\n"); !strings.Contains(got, tc.warns) || tc.warns == "" && got != "" {
					p.Errorf("warnings %q, want %q", got, tc.warns)
				}
				if took := d.Ended.Sub(d.Started); tc.within > 0 && took > tc.within {
					p.Errorf("took %s, want at most %s", took, tc.within)
				}
			})
		})
	}
}

func TestSiteThatHasNeverWorkedFailsEachDeploy(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		first := p.apply(shop(routedWeb("errors")))
		time.Sleep(15 * time.Second)
		p.changeLeader(time.Second)
		p.await(first, project.Failed)

		p.store.View(func(tx store.ReadTx) {
			if !ledger.Load(tx, first.ID).IsGood() {
				p.Error("the revision is no target for rollbacks")
			}
		})
		p.deploy(shop(routedWeb("errors")), project.Failed)
		p.deploy(shop(routedWeb("errors2")), project.Failed)

		p.respondWith(func(visit) reply { return okay })
		p.deploy(shop(routedWeb("errors2")), project.Succeeded)

		// From here on it is an outage like any other, which no unchanged deploy has caused.
		p.respondWith(byImage)
		p.deploy(shop(routedWeb("errors2")), project.Succeeded)
	})
}

func TestPostDeployHookRunsBeforeNewRoutesAreTested(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		p.respondWith(func(v visit) reply {
			if v.tx.ServiceByName("shop_migrate") == nil {
				return serverError
			}
			return okay
		})
		p.deploy(shop(routedWeb("v1"), app("migrate", "exit", hook(project.HookAfter))), project.Succeeded)
	})
}

func TestFurtherRouteOnlyWarns(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		p.establish(routedWeb("v1"))
		p.respondWith(func(v visit) reply {
			if v.host == "other.test" {
				return reply{status: http.StatusBadGateway}
			}
			return okay
		})

		next := shop(routedWeb("v1", with(`"Labels":{"skein.routes.1.host":"other.test"}`)))
		if d := p.deploy(next, project.Succeeded); len(d.Warnings) != 1 {
			p.Errorf("warnings %q, want one", d.Warnings)
		}
		if d := p.deploy(next, project.Succeeded); len(d.Warnings) != 0 {
			p.Errorf("the next deploy repeats %q", d.Warnings)
		}
	})
}

func (p *proxies) expectNeverWorked(want int) {
	p.Helper()
	p.store.View(func(tx store.ReadTx) {
		if down, _ := NeverWorked(tx, "shop"); len(down) != want {
			p.Errorf("status is told of %v, want %d services", down, want)
		}
	})
}

func TestRollbackToASiteThatNeverWorked(t *testing.T) {
	for _, tc := range []struct {
		name    string
		respond func(visit) reply
		want    project.State
		down    int
	}{
		{name: "it still fails", respond: byImage, want: project.Failed, down: 1},
		{name: "a migration has cured it", respond: func(visit) reply { return okay }, want: project.Succeeded},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withProxies(t, 0, func(p *proxies) {
				first := p.deploy(shop(routedWeb("errors")), project.Failed)
				if said := fmt.Sprint(first.Events); !strings.Contains(said, drive.NoGoodRevision) {
					p.Errorf("the first deploy says %s", said)
				}
				p.expectNeverWorked(1)

				fix := p.deploy(shop(routedWeb("v1")), project.Succeeded)
				if said := fmt.Sprint(fix.Events); strings.Contains(said, "Did not compare") {
					p.Errorf("the fix says %s", said)
				}
				p.expectNeverWorked(0)

				p.respondWith(tc.respond)
				plan := ask[project.Plan](p.cluster, post+"rollback", "shop?plan", project.Rollback{})
				if said := fmt.Sprint(plan); !strings.Contains(said, "revision 1 had failed") {
					p.Errorf("the plan says %s", said)
				}
				p.await(ask[project.Deploy](p.cluster, post+"rollback", "shop", project.Rollback{}), tc.want)
				p.is(shop(routedWeb("errors")))
				p.expectNeverWorked(tc.down)

				// A revision that has worked is not tested.
				p.respondWith(func(visit) reply { return serverError })
				p.await(ask[project.Deploy](p.cluster, post+"rollback", "shop", project.Rollback{To: fix.Revision}), project.Succeeded)
				p.expectNeverWorked(0)
			})
		})
	}
}

func TestCrashOnTopOfASiteThatNeverWorked(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		p.deploy(shop(routedWeb("errors")), project.Failed)

		crash := p.deploy(shop(routedWeb("crash")), project.RolledBack)
		if !strings.Contains(crash.Cause.Message, "no route of shop_web worked") {
			p.Errorf("cause %q hides that the site is down", crash.Cause.Message)
		}
		p.expectNeverWorked(1)

		p.deploy(shop(routedWeb("errors")), project.Failed)
	})
}
