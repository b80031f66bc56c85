// This file follows the manual's advice for an update that a node without memory has paused.

package data

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/runtime/reason"
)

// isPausedForMemory reports whether a service's update is paused, and names as its cause a task that a node without memory has killed.
func (r *rollouts) isPausedForMemory(service string) (paused bool) {
	r.inspect(func(tx store.ReadTx) {
		svc := stackService(tx, service)
		why := svc.UpdateStatus.Why()
		if !isUpdatePaused(svc) || why.Code != reason.TaskFailed {
			return
		}

		paused = slices.ContainsFunc(r.processes, func(p *process) bool { return p.taskID == why.Name && p.outOfMemory })
	})
	return paused
}

// forceUpdate is "skein service update --force".
func (r *rollouts) forceUpdate(service string) error {
	return r.updateService(service, func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) { spec.TaskTemplate.ForceUpdate++ })
}

// settles reports whether a service comes to rest after all faults have ended. The operator helps once, and only with a pause for memory.
func (r *rollouts) settles(service string) bool {
	hasEnded := func(tx store.ReadTx) bool { return r.hasEnded(tx, service) }
	if r.waitFor(hasEnded) {
		return true
	}
	if !r.isPausedForMemory(service) {
		return false
	}

	r.locked(func() { r.counts["resumed after low memory"]++ })
	if err := r.forceUpdate(service); err != nil {
		return false // The trace has the error.
	}
	return r.waitFor(hasEnded)
}

// adviceForPause returns the command that "skein why" gives for a paused update, or "".
func (r *rollouts) adviceForPause() string {
	var status []health.App
	if err := r.call("GET /skein/apps", "", nil, &status); err != nil {
		panic(err)
	}
	why, err := diagnose.Why(r.ctx, r.apiWith(status), nil, "stack/shop")
	if err != nil {
		panic(err)
	}

	r.said(nil, "why says %s", encode(why))
	for _, finding := range why.Findings {
		if finding.Check == "update-paused" {
			return finding.Fix.Command
		}
	}
	return ""
}

// memoryPause is a change to three replicas, which all run good:1 with key0 on the only node, while that node has no memory.
type memoryPause struct {
	name        string
	order       string
	change      step
	wantOld     int  // old tasks that serve throughout the pause
	deployAgain bool // in place of the forced update
	wantImage   string
	wantSecret  string
}

func TestPauseWithoutMemory(t *testing.T) {
	update := step{verb: "update", target: web, value: good}
	deploy := step{verb: "deploy", target: web, value: good}
	rollback := step{verb: "service-rollback", target: web}

	for _, c := range []memoryPause{
		{name: "update", order: "default", change: update, wantOld: 3, wantImage: "good:2", wantSecret: "key0"},
		{name: "rollback", order: "stop-first", change: rollback, wantOld: 2, wantImage: "good:0", wantSecret: "key0"},
		{name: "rotation", order: "default", change: step{verb: "rotate"}, wantOld: 3, wantImage: "good:1", wantSecret: "key2"},
		{name: "rollback of a deploy", order: "stop-first", change: deploy, wantOld: 2, wantImage: "good:1", wantSecret: "key0"},
		{name: "deploy again", order: "stop-first", change: deploy, wantOld: 2, deployAgain: true, wantImage: "good:2", wantSecret: "key0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRollouts(script{seed: 1, nodes: 1, replicas: 3, order: c.order, variant: "plain", steps: []step{
				{verb: "file", target: pausesByHand},
				deploy,
				{after: time.Minute, verb: "memory", target: "n0", value: "60"},
			}})

			broken, trace := playWorld(t, r.seed, "", map[string]int{}, r, func(*people, uint64) {
				r.playSteps()
				c.pause(r)
				c.resume(r)
			})
			if broken != nil {
				t.Errorf("%s\n%q", trace, broken)
			}
		})
	}
}

// expectOfPause records a violation, and so gets the test a trace, unless a condition holds.
func (r *rollouts) expectOfPause(holds bool, format string, args ...any) {
	if !holds {
		r.locked(func() { r.violate("a pause for memory is safe, and its advice works", format, args...) })
	}
}

// pause makes the change, and waits until long after the node has recovered.
func (c memoryPause) pause(r *rollouts) {
	r.waitFor(func(tx store.ReadTx) bool {
		return tx.Node(r.machines[0].id).Conditions().Has(api.NodeCondition_MEMORY_LOW)
	})
	var old []*process
	r.locked(func() { old = r.serving(web) })

	err := r.perform(c.change)
	r.expectOfPause(err == nil, "the change is refused: %v", err)

	// "why" reports a crash loop in place of the pause until the restarted replica has run for five minutes.
	r.wait(7 * time.Minute)
	r.expectOfPause(r.isPausedForMemory(web), "the update is not paused by a killed task")

	r.locked(func() { old = slices.DeleteFunc(old, func(p *process) bool { return !p.serves() }) })
	r.expectOfPause(len(old) == c.wantOld, "%d old tasks serve, want %d", len(old), c.wantOld)
}

// resume follows the advice, which must complete the update.
func (c memoryPause) resume(r *rollouts) {
	advice := r.adviceForPause()
	r.expectOfPause(advice == "skein service update --force shop_web", "why advises %q", advice)

	var err error
	if c.deployAgain {
		_, err = r.apply(images{web: c.wantImage, worker: "good:0"}, false)
	} else {
		err = r.forceUpdate(web)
	}
	r.expectOfPause(err == nil, "the advice is refused: %v", err)

	completed := r.waitFor(func(tx store.ReadTx) bool {
		if !r.atRest(tx, web) || updateState(stackService(tx, web)) != swarm.UpdateStateCompleted {
			return false
		}
		replica := r.serving(web)[0] // At rest, all are alike.
		return replica.image == c.wantImage && replica.secret == c.wantSecret
	})
	r.expectOfPause(completed, "the update to %s with %s does not complete", c.wantImage, c.wantSecret)
}
