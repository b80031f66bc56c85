package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/store/versions"
)

// keyedSite is a site with one service that has the secret key, and fails if that or its variable KEY is "wrong".
type keyedSite struct {
	*proxies
	user    string // of the key
	project project.Project
}

func keyOf(tx store.ReadTx, t *store.Task) string {
	spec := tx.Service(t.ServiceID).Revs[t.Revision]
	if slices.Contains(spec.TaskTemplate.ContainerSpec.Env, "KEY=wrong") {
		return "wrong"
	}
	return string(versions.ForNode(tx, rotation.References(spec)[0].Key()).Data)
}

func byKey(v visit) reply {
	if keyOf(v.tx, v.task) == "wrong" {
		return serverError
	}
	return okay
}

func (p *proxies) establishKeyed(front bool, options ...option) keyedSite {
	options = append([]option{usesKey, onFailure(""), with(`"TaskTemplate":{"ContainerSpec":{"Env":["KEY=old"]}}`)}, options...)
	s := keyedSite{p, "web", shop(routedWeb("v1", options...))}
	if front {
		s = keyedSite{p, "app", shop(routedWeb("front"), app("app", "v1", options...))}
	}
	s.project = withSecret(s.project, "old")
	s.project.Source = &project.Source{
		Files: []project.SourceFile{{Name: "compose.yaml"}}, Values: map[string]string{"KEY": "old"},
		Uses: []project.Use{{Kind: project.UseEnv, Object: "shop_" + s.user, Key: "KEY", Text: []string{"${KEY}"}}},
	}
	p.locked(func() { p.respond = byKey })
	p.deploy(s.project, project.Succeeded)
	time.Sleep(20 * time.Second)
	return s
}

func (s keyedSite) rotateTo(content string) {
	s.must(s.call("POST /skein/secrets/{id}/update", "shop_key", rotation.Update{Data: []byte(content)}))
}

func (s keyedSite) undoRotation() {
	s.must(s.call("POST /skein/secrets/{id}/rollback", "shop_key", rotation.Rollback{}))
}

func (s keyedSite) wantVerdict(want project.State) (v project.Verdict) {
	s.Helper()
	for began := time.Now(); !v.State.Done() && time.Since(began) < 5*time.Minute; {
		v = ask[project.Verdict](s.cluster, "GET /skein/updates/{id}", "shop_"+s.user+"?wait=1", nil)
	}
	if v.State != want {
		s.Fatalf("the verdict is %s, want %s", ledger.Encode(v), want)
	}
	return v
}

// wantServed wants all tasks that get requests to have one key, once things have settled.
func (s keyedSite) wantServed(want string) {
	s.Helper()
	time.Sleep(70 * time.Second)
	var got []string
	s.store.View(func(tx store.ReadTx) {
		for _, t := range inRotation(tx, "shop_"+s.user) {
			if split := splitOf(tx, t.ServiceID); split.Percent > 0 || !slices.Contains(split.Revisions, t.Revision) {
				got = append(got, keyOf(tx, t))
			}
		}
	})
	if got = slices.Compact(got); !slices.Equal(got, []string{want}) {
		s.Errorf("clients are served with the keys %v, want %s", got, want)
	}
}

func (s keyedSite) wantNothingHeld() {
	s.Helper()
	s.store.View(func(tx store.ReadTx) {
		left := slices.Concat(answers.Rollouts.Names(tx, ""), updatestate.Services(tx, func(r updatestate.Rules) bool { return r.KeepsFallback }),
			updatestate.Services(tx, updatestate.Rules.IsHeld))
		if len(left) > 0 {
			s.Errorf("documents are left for %v", left)
		}
	})
}

func routedAndBehindAFront(t *testing.T, name string, test func(p *proxies, front bool)) {
	t.Run(name+", routed", func(t *testing.T) { withProxies(t, 5, func(p *proxies) { test(p, false) }) })
	t.Run(name+", front", func(t *testing.T) { withProxies(t, 0, func(p *proxies) { test(p, true) }) })
}

func TestRotationIsJudgedByAnswers(t *testing.T) {
	returns := onFailure("rollback")
	stopFirst := with(`"UpdateConfig":{"Order":"stop-first"}`)
	shortMonitor := with(`"UpdateConfig":{"Monitor":%d}`, time.Millisecond)
	newLeader := func(s keyedSite) { s.changeLeader(time.Minute) }
	rotateTo := func(key string) func(keyedSite) { return func(s keyedSite) { s.rotateTo(key) } }
	redeploy := func(s keyedSite) { s.deploy(s.project, project.Succeeded) }
	restart := func(s keyedSite) { s.forceUpdate(s.user) }
	for name, tc := range map[string]struct {
		key       string
		options   []option
		meanwhile func(keyedSite)
		want      project.State
		served    string
	}{
		"good":               {"new", nil, nil, project.Succeeded, "new"},
		"good, replicas":     {"new", []option{replicas(4)}, nil, project.Succeeded, "new"},
		"good, no room":      {"new", []option{replicas(4), with(`"TaskTemplate":{"Placement":{"MaxReplicas":1}}`)}, nil, project.Succeeded, "new"},
		"good, new leader":   {"new", nil, newLeader, project.Succeeded, "new"},
		"good, a deploy":     {"new", nil, redeploy, project.Succeeded, "new"},
		"pauses":             {"wrong", nil, nil, project.Failed, "old"},
		"pauses, monitor":    {"wrong", []option{shortMonitor}, nil, project.Failed, "old"},
		"pauses, stop-first": {"wrong", []option{stopFirst}, nil, project.Failed, "wrong"},
		"pauses, new leader": {"wrong", nil, newLeader, project.Failed, "old"},
		"returns":            {"wrong", []option{returns}, nil, project.RolledBack, "old"},
		"returns, replicas":  {"wrong", []option{returns, replicas(4)}, nil, project.RolledBack, "old"},
		"returns, no old":    {"wrong", []option{returns, stopFirst}, nil, project.RolledBack, "old"},
		"continues":          {"wrong", []option{onFailure("continue")}, nil, project.Failed, "wrong"},
		"turned off":         {"wrong", []option{noComparison}, nil, project.Succeeded, "wrong"},
		"corrected":          {"wrong", nil, rotateTo("new"), project.Succeeded, "new"},
		"spoilt":             {"new", nil, rotateTo("wrong"), project.Failed, "old"},
		"undone":             {"wrong", nil, keyedSite.undoRotation, project.Succeeded, "old"},
		"changed by hand":    {"wrong", []option{returns}, restart, project.Succeeded, "wrong"},
	} {
		routedAndBehindAFront(t, name, func(p *proxies, front bool) {
			s := p.establishKeyed(front, tc.options...)
			s.rotateTo(tc.key)
			if tc.meanwhile != nil {
				time.Sleep(3 * time.Second)
				tc.meanwhile(s)
			}
			if v := s.wantVerdict(tc.want); v.Cause != nil && !strings.Contains(v.Cause.Message, "skein secret rollback shop_key") {
				p.Errorf("the cause names no way back: %s", v.Cause.Message)
			}
			s.wantServed(tc.served)
			s.wantNothingHeld()
		})
	}
}

func TestRotationPausedKeepsClientsOnOldTasks(t *testing.T) {
	for served, repair := range map[string]func(keyedSite){"old": keyedSite.undoRotation, "new": func(s keyedSite) { s.rotateTo("new") }} {
		atEachRate(t, served, func(p *proxies) {
			s := p.establishKeyed(false, replicas(3))
			s.rotateTo("wrong")
			s.wantVerdict(project.Failed)
			s.wantServed("old")
			repair(s)
			s.wantVerdict(project.Succeeded)
			s.wantServed(served)
			s.wantNothingHeld()
		})
	}
}

func TestRotationStaysIfTheOldTaskFailsToo(t *testing.T) {
	atEachRate(t, "", func(p *proxies) {
		s := p.establishKeyed(false, onFailure("rollback"))
		s.rotateTo("new")
		p.locked(func() { p.respond = func(visit) reply { return serverError } })
		s.wantVerdict(project.Failed)
		s.wantServed("new")
		s.wantNothingHeld()
	})
}

func TestRotationOfASlowSiteIsJudged(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		s := p.establishKeyed(false)
		p.locked(func() { p.respond = func(v visit) reply { return reply{status: byKey(v).status, took: time.Second} } })
		s.rotateTo("wrong")
		s.wantVerdict(project.Failed)
	})
}

func TestRotationLosesLittleTimeToItsJudge(t *testing.T) {
	// Behind a front, the last test request waits until the old task has stopped, and a pool has had 2 s to redial.
	for front, allowed := range map[bool]time.Duration{false: 2 * answers.Poll, true: 2*time.Second + 4*answers.Poll} {
		atEachRate(t, fmt.Sprint("front ", front), func(p *proxies) {
			s := p.establishKeyed(front)
			timeOf := func(change func()) time.Duration {
				began := time.Now()
				change()
				s.wantVerdict(project.Succeeded)
				return time.Since(began)
			}

			judged := timeOf(func() { s.rotateTo("new") })
			if unjudged := timeOf(s.undoRotation); judged > unjudged+allowed {
				p.Errorf("took %v of virtual time, against %v", judged, unjudged)
			}
		})
	}
}

func TestWrongVariableIsRolledBack(t *testing.T) {
	for _, front := range []bool{false, true} {
		atEachRate(t, fmt.Sprint("front ", front), func(p *proxies) {
			s := p.establishKeyed(front)
			outcome := ask[project.VariableOutcome](p.cluster, post+"variables", "shop", settingOf("KEY", "wrong"))
			p.await(*outcome.Deploy, project.RolledBack, "test requests: GET a.test/")
			s.wantServed("old")
			s.wantNothingHeld()
		})
	}
}
