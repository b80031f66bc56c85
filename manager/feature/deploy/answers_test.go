package deploy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store/storetest"
)

func routedWeb(image string, options ...option) project.Service {
	routed := with(`"Labels":{"skein.routes.0.host":"a.test","skein.routes.0.port":"80"}`)
	return app("web", image, append([]option{routed, onFailure("")}, options...)...)
}

// establish deploys a version, and lets it serve for a while.
func (p *proxies) establish(services ...project.Service) {
	p.Helper()
	p.deploy(shop(services...), project.Succeeded)
	time.Sleep(20 * time.Second)
}

// atEachRate runs a test without traffic, with little and with much.
func atEachRate(t *testing.T, name string, test func(*proxies)) {
	for _, rate := range []int{0, 1, 30} {
		t.Run(fmt.Sprint(name, " at ", rate), func(t *testing.T) { withProxies(t, rate, test) })
	}
}

var noComparison = with(`"Labels":{"skein.compare-answers":"off"}`)

func TestAnswersDecideTheVerdict(t *testing.T) {
	shortMonitor := with(`"UpdateConfig":{"Monitor":%d}`, 100*time.Millisecond)
	for name, tc := range map[string]struct {
		from, to string
		option   option
		want     project.State
	}{
		"errors":                  {"v1", "errors", replicas(1), project.RolledBack},
		"errors of many replicas": {"v1", "errors", replicas(6), project.RolledBack},
		"errors, stop-first":      {"v1", "errors", with(`"UpdateConfig":{"Order":"stop-first"}`), project.RolledBack},
		"errors, short monitor":   {"v1", "errors", shortMonitor, project.RolledBack},
		"errors, rollback":        {"v1", "errors", onFailure("rollback"), project.RolledBack},
		"errors, continue":        {"v1", "errors", onFailure("continue"), project.Failed},
		"turned off":              {"v1", "errors", noComparison, project.Succeeded},
		"both fail sometimes":     {"flaky1", "flaky2", replicas(2), project.Succeeded},
		"a fix":                   {"errors", "v2", replicas(2), project.Succeeded},
		"cold starts":             {"v1", "cold", replicas(20), project.Succeeded},
		"cold, short monitor":     {"v1", "cold", shortMonitor, project.Succeeded},
	} {
		atEachRate(t, name, func(p *proxies) {
			// The first version passes the test of its new route, whatever it does afterwards.
			p.respondWith(func(visit) reply { return okay })
			p.deploy(shop(routedWeb(tc.from, tc.option)), project.Succeeded)
			p.respondWith(byImage)
			time.Sleep(20 * time.Second)

			p.deploy(shop(routedWeb(tc.to, tc.option)), tc.want)
			if tc.want == project.RolledBack {
				p.is(shop(routedWeb(tc.from, tc.option)))
			}
		})
	}
}

func TestAnswersFailADeployWhileTheOldTaskRuns(t *testing.T) {
	atEachRate(t, "", func(p *proxies) {
		p.establish(routedWeb("v1"))
		p.takeRuns()
		d := p.deploy(shop(routedWeb("errors")), project.RolledBack)
		if runs := p.takeRuns(); runs != "web running" || len(d.Cause.Logs) == 0 {
			p.Errorf("want only the bad task to start, and its log: %s, %+v", runs, d.Cause)
		}
	})
}

func TestAnswersCostNoTime(t *testing.T) {
	atEachRate(t, "", func(p *proxies) {
		p.establish(routedWeb("v1"))
		without := p.deploy(shop(routedWeb("v2", noComparison)), project.Succeeded)
		compared := p.deploy(shop(routedWeb("v3")), project.Succeeded)
		if took, base := compared.Ended.Sub(compared.Started), without.Ended.Sub(without.Started); took > base*11/10 {
			p.Errorf("took %v of virtual time, against %v", took, base)
		}
	})
}

func TestAnswersAreJudgedByTheNextLeader(t *testing.T) {
	for _, at := range []time.Duration{50 * time.Millisecond, time.Second, 3500 * time.Millisecond} {
		for image, want := range map[string]project.State{"errors": project.RolledBack, "v2": project.Succeeded} {
			atEachRate(t, fmt.Sprint(image, " ", at), func(p *proxies) {
				p.establish(routedWeb("v1"))
				d := p.apply(shop(routedWeb(image)))
				time.Sleep(at)
				p.changeLeader(time.Minute)
				p.await(d, want)
			})
		}
	}
}

func TestAnswersDuringANodesFault(t *testing.T) {
	for image, want := range map[string]project.State{"errors": project.RolledBack, "v2": project.Succeeded} {
		atEachRate(t, image, func(p *proxies) {
			p.establish(routedWeb("v1"))
			d := p.apply(shop(routedWeb(image)))
			time.Sleep(2 * time.Second)
			p.locked(func() { p.deadSince = time.Now() })
			time.Sleep(6 * time.Second)
			storetest.Commit(p.T, p.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n3", State: "down"}}})
			p.locked(func() { p.deadSince = time.Time{} })
			p.await(d, want)
		})
	}
}

func TestAnswersCountOnceTheDatabaseIsBack(t *testing.T) {
	for image, want := range map[string]project.State{"errors": project.RolledBack, "v2": project.Succeeded} {
		atEachRate(t, image, func(p *proxies) {
			p.establish(routedWeb("v1"), app("db", "v1"))
			d := p.apply(shop(routedWeb(image), app("db", "v1")))
			time.Sleep(time.Second)
			p.send(app("db", "hang"))
			time.Sleep(40 * time.Second)
			p.send(app("db", "v1"))
			p.await(d, want)
		})
	}
}

func TestAnswersAreNotExcusedForEver(t *testing.T) {
	for name, option := range map[string]option{"unrelated": replicas(1), "dependency": after("pinned", project.Healthy)} {
		for image, want := range map[string]project.State{"errors": project.RolledBack, "v2": project.Succeeded} {
			t.Run(name+" "+image, func(t *testing.T) {
				withProxies(t, 10, func(p *proxies) {
					const placement = `"TaskTemplate":{"Placement":{"Constraints":[%q]}}`
					pinned := app("pinned", "v1", with(placement, "node.hostname==n3"))
					elsewhere := with(placement, "node.hostname!=n3")
					p.establish(routedWeb("v1", option, elsewhere), pinned)
					d := p.apply(shop(routedWeb(image, option, elsewhere), pinned))
					time.Sleep(time.Second)
					storetest.Commit(p.T, p.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n3", State: "down"}}})
					d = p.await(d, want)
					if took := d.Ended.Sub(d.Started); name == "unrelated" && took > 2*time.Minute {
						p.Errorf("took %v of virtual time", took)
					}
				})
			})
		}
	}
}

func TestAnswersPauseAnUpdate(t *testing.T) {
	withProxies(t, 30, func(p *proxies) {
		options := []option{replicas(3), onFailure("pause"), with(`"UpdateConfig":{"Delay":%d}`, 20*time.Second)}
		p.establish(routedWeb("v1", options...))
		p.takeRuns()
		p.deploy(shop(routedWeb("errors", options...)), project.Failed)
		time.Sleep(time.Minute)
		if runs := p.takeRuns(); runs != "web running" || !servicestatus.IsPaused(p.service("web")) {
			p.Errorf("the update went on: %s", runs)
		}
	})
}

func TestAnswersOfARepeatedDeploy(t *testing.T) {
	for _, action := range []string{"pause", "continue"} {
		atEachRate(t, action, func(p *proxies) {
			p.establish(routedWeb("v1"))
			for range 3 {
				p.deploy(shop(routedWeb("errors", onFailure(action))), project.Failed)
				time.Sleep(time.Minute)
			}
			p.deploy(shop(routedWeb("v2")), project.Succeeded)
			p.play("service-rollback")
			if image := p.service("web").Spec.TaskTemplate.ContainerSpec.Image; image != "v1" {
				p.Errorf("the rollback of the service returns to %s", image)
			}
		})
	}
}

func TestRotationLeavesAFailedDeployPaused(t *testing.T) {
	withProxies(t, 30, func(p *proxies) {
		options := []option{replicas(2), onFailure("pause"), usesKey}
		p.establish(routedWeb("v1", replicas(2)))
		p.deploy(withSecret(shop(routedWeb("errors", options...)), "first"), project.Failed)
		time.Sleep(time.Minute)
		p.takeRuns()
		p.play("rotate")
		if runs := p.takeRuns(); runs != "" || !servicestatus.IsPaused(p.service("web")) {
			p.Errorf("the update went on: %s", runs)
		}
	})
}

func TestAnswersWithoutTestRequests(t *testing.T) {
	h2c := with(`"Labels":{"skein.routes.0.protocol":"h2c"}`)
	for rate, want := range map[int]project.State{0: project.Succeeded, 1: project.RolledBack, 30: project.RolledBack} {
		withProxies(t, rate, func(p *proxies) {
			p.establish(routedWeb("v1", h2c))
			d := p.apply(shop(routedWeb("errors", h2c)))
			time.Sleep(time.Second)
			p.changeLeader(time.Minute)
			saysSo := strings.Contains(string(ledger.Encode(p.await(d, want).Events)), "not compare")
			if p.probes > 0 || saysSo != (rate == 0) {
				p.Errorf("at %d: %d test requests; says that it did not compare: %v", rate, p.probes, saysSo)
			}
		})
	}
}

func TestOldTaskOutlastsASupersededDeploy(t *testing.T) {
	for image, want := range map[string]project.State{"errors": project.RolledBack, "errors2": project.RolledBack, "v2": project.Succeeded} {
		t.Run(image, func(t *testing.T) {
			withProxies(t, 10, func(p *proxies) {
				p.establish(routedWeb("v1"))
				p.apply(shop(routedWeb("errors")))
				time.Sleep(8 * time.Second)
				// The hook keeps the second deploy from writing the service at once.
				next := shop(routedWeb(image), app("migrate", "exit", hook(project.HookBefore)))
				next.Supersede = true
				p.deploy(next, want)
				p.locked(func() {
					if p.badSeconds > 2 {
						p.Errorf("clients got bad answers for %d s", p.badSeconds)
					}
				})
			})
		})
	}
}
