// This file has the part of rule 3 about errors that a deploy has not caused. It is rolled back only for what it caused, and fails if the
// site is worse and nothing clears it.

package data

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/backoff"
	"skein/test/lib/tier"
)

const (
	// lastingErrors is how long the manual lets a quarter of the requests fail before a deploy does.
	lastingErrors = 15 * time.Second
	// baseline is the longest time before a deploy with whose requests the site is compared.
	baseline = 20 * time.Second
	// countsLag is how long the leader may need to see from the proxies' counts that errors have ended.
	countsLag = 3 * time.Second
)

// errorSpell is a time in which at least a quarter of all requests failed, and no old task of the changed service did.
type errorSpell struct {
	first, last time.Time // when the judge saw that
	goesOn      bool

	// A second sick replica makes the site worse again, however old the spell is.
	reachedHalf time.Time // when the errors last rose to half of all requests
	halfFail    bool
}

// makesSiteWorse reports whether the spell is new to a deploy, and has lasted long enough to fail it, and until now.
func (s errorSpell) makesSiteWorse(deployBegan, now time.Time) bool {
	for _, rose := range []time.Time{s.first, s.reachedHalf} {
		isNew := deployBegan.Sub(rose) < baseline
		hasLasted := min(s.last.Sub(rose), s.last.Sub(deployBegan)) >= lastingErrors
		if isNew && hasLasted && now.Sub(s.last) <= countsLag {
			return true
		}
	}
	return false
}

// followErrors notes from the processes how the site fares. The caller has the lock.
func (r *rollouts) followErrors(tx store.ReadTx) {
	targets := forClients(tx, r.inRotation(tx))
	changesWeb := r.open != nil && r.open.service == web

	failing := 0
	oldTaskFails := false
	for _, p := range targets {
		getsItsShare := !p.sick.holdsRequests || len(targets) == 1
		if p.failsRequests() && getsItsShare {
			failing++
			oldTaskFails = oldTaskFails || changesWeb && p.image != r.open.image
		}
	}

	quarterFails := r.rate > 0 && failing > 0 && 4*failing >= len(targets)
	if !quarterFails || oldTaskFails {
		r.errors.goesOn = false
		return
	}

	if !r.errors.goesOn {
		r.errors = errorSpell{first: time.Now(), goesOn: true}
	}
	r.errors.last = time.Now()

	halfFail := 2*failing >= len(targets)
	if halfFail && !r.errors.halfFail {
		r.errors.reachedHalf = time.Now()
	}
	r.errors.halfFail = halfFail
}

// twoReplicas begins a script in which one sick replica fails half of all requests.
const twoReplicas = "seed 66404000183 nodes 1 replicas 2 order start-first variant plain\n"

// threeReplicas begins one in which it fails a third.
const threeReplicas = "seed 66404000183 nodes 1 replicas 3 order start-first variant plain\n"

// workerBesideErrors has no old task that could clear the deploy: web is not changed, and the worker gets no requests.
const workerBesideErrors = twoReplicas + "+40s deploy worker good\n+2.2s failing web 25"

func TestDeployBesideErrorsOfOthers(t *testing.T) {
	for _, c := range []struct {
		name   string
		script string
		want   project.State
	}{
		{"the site stays worse", workerBesideErrors, project.Failed},
		{"a third of the requests keep failing", threeReplicas + "+40s deploy worker good\n+2.2s failing web 25", project.Failed},
		{"the errors end in time", twoReplicas + "+40s deploy worker good\n+2.2s failing web 6", project.Succeeded},
		{"the site was no better before", twoReplicas + "+0s failing web 999\n+25s deploy worker good", project.Succeeded},
		{"an old task clears the deploy", twoReplicas + "+40s deploy web good\n+0s failing web 25", project.Succeeded},
	} {
		t.Run(c.name, func(t *testing.T) {
			counts := map[string]int{}
			broken, trace := mustParseScript(t, c.script).play(t, "", counts)

			if broken != nil {
				t.Fatalf("%s\n%s", trace, broken[0])
			}
			if counts[good+" "+string(c.want)] != 1 {
				t.Errorf("want a deploy that has %s; took place: %v", c.want, counts)
			}
		})
	}
}

func TestWhenASiteIsWorse(t *testing.T) {
	now := time.Now()
	ago := func(seconds time.Duration) time.Time { return now.Add(-seconds * time.Second) }
	deployBegan := ago(30)

	for _, c := range []struct {
		name  string
		spell errorSpell
		want  bool
	}{
		{"no errors", errorSpell{}, false},
		{"they began with the deploy", errorSpell{first: ago(28), last: now}, true},
		{"they began just before it", errorSpell{first: ago(35), last: now}, true},
		{"they began long before it", errorSpell{first: ago(60), last: now}, false},
		{"old ones grew with the deploy", errorSpell{first: ago(60), reachedHalf: ago(28), last: now}, true},
		{"they are too young", errorSpell{first: ago(10), last: now}, false},
		{"they have ended", errorSpell{first: ago(28), last: ago(8)}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.spell.makesSiteWorse(deployBegan, now); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestPlantedDefectsOfBlame(t *testing.T) {
	tier.InCI(t)

	for _, c := range []struct {
		name   string
		script string
		plant  func(*rollouts) // It runs five times a second.
	}{
		{"every failed deploy is rolled back", workerBesideErrors, rollBackFailedDeploy},
		{"proxies count errors that nobody got", twoReplicas + "+40s deploy worker good\n+2.2s traffic web 5", reportFalseErrors},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := mustParseScript(t, c.script)
			if s.breaks(t, "", ownFaults) {
				t.Fatalf("rule %q is broken without the defect", ownFaults)
			}

			r := newRollouts(s)
			broken, _ := playWorld(t, s.seed, "", map[string]int{}, r, func(p *people, seed uint64) {
				ctx, stop := context.WithCancel(r.ctx)
				var planting sync.WaitGroup
				planting.Go(func() {
					for backoff.Sleep(ctx, 200*time.Millisecond) == nil {
						c.plant(r)
					}
				})

				r.run(p, seed)
				stop()
				planting.Wait()
			})

			if !hasRule(broken, ownFaults) {
				t.Errorf("want rule %q broken, got %q", ownFaults, broken)
			}
		})
	}
}

func rollBackFailedDeploy(r *rollouts) {
	var deploys []project.Deploy
	_ = r.call("GET /skein/deploys", "", nil, &deploys) // After an error, the test does not find its defect.

	hasFailed := slices.ContainsFunc(deploys, func(d project.Deploy) bool { return d.State == project.Failed })
	isRolledBack := slices.ContainsFunc(deploys, func(d project.Deploy) bool { return d.Source == project.FromRollback })
	if hasFailed && !isRolledBack {
		r.said(r.call("POST /skein/stacks/{id}/rollback", "shop", project.Rollback{}, nil), "rollback")
	}
}

// reportFalseErrors adds 15 errors a second while a deploy is open.
func reportFalseErrors(r *rollouts) {
	var report *api.ProxyReport
	r.inspect(func(tx store.ReadTx) {
		if r.open == nil {
			return
		}

		svc := stackService(tx, web)
		counted := route.ServiceReport{Revisions: map[uint64]route.Counters{svc.Revision: {Requests: 3, Errors: 3}}}
		report = &api.ProxyReport{NodeId: r.machines[0].id, Json: encode(route.Report{Services: map[string]route.ServiceReport{svc.Id: counted}})}
	})

	if report != nil {
		_, _ = r.term.proxies.ReportProxy(r.ctx, report) // After an error, the test does not find its defect.
	}
}
