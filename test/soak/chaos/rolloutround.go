package chaos

import (
	"context"
	"fmt"
	"sync"
	"time"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// rolloutRound is one operation, one side operation and one fault at the same time.
type rolloutRound struct {
	*rolloutRun
	name    string
	plan    roundPlan
	victim  *dev.Node // nil in a round without a fault
	console *dev.Node // the manager on which commands run; never the victim

	operating sync.WaitGroup // done when the operation has ended

	// world.mu guards these fields while the operations run.
	seen       rules.Round
	newSecret  string
	account    []string
	violations []rules.Violation
}

func (run *rolloutRun) newRound(name string, plan roundPlan) *rolloutRound {
	return &rolloutRound{
		rolloutRun: run,
		name:       name,
		plan:       plan,
		console:    run.Nodes[0],
		seen: rules.Round{
			Nodes:     len(run.Nodes),
			Before:    run.settled,
			Expected:  run.expected,
			Disturbed: map[string]bool{},
			Emptied:   map[string]bool{},
			Adjusted:  map[string]bool{},
		},
	}
}

// record changes what the round has seen. Any goroutine may call it.
func (r *rolloutRound) record(change func(seen *rules.Round)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.seen)
}

// require notes a broken promise unless err is nil.
func (r *rolloutRound) require(rule rules.Rule, err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, rules.Violation{Rule: rule, Detail: err.Error()})
}

// play carries the round out and judges it. An error means that the run itself has failed.
func (r *rolloutRound) play(ctx context.Context) (passed bool, err error) {
	if err := r.chooseVictim(ctx); err != nil {
		return false, err
	}
	stopClients := r.startClients(ctx)
	r.overlapEvents(ctx)
	r.seen.After, err = r.settle(ctx)
	stopClients()
	r.require(rules.Settles, err)
	if err == nil {
		r.require(rules.KeepsRows, r.findMissingRows(ctx))
		r.require(rules.OnlyAsked, eventually(ctx, requestTimeout, func() error { return r.checkTeamApp(ctx) }))
	}
	if ctx.Err() != nil {
		return false, ctx.Err()
	}

	r.settled = r.seen.After
	r.expectSecret()
	r.violations = append(r.violations, rules.Judge(&r.seen)...)
	r.summarize()
	if len(r.violations) > 0 {
		return false, r.keepEvidence(ctx)
	}
	if r.opts.verbose {
		fmt.Print(r.accountText())
	}
	return true, nil
}

func (r *rolloutRound) chooseVictim(ctx context.Context) (err error) {
	if r.plan.fault.victim == nil {
		return nil
	}
	r.victim, err = r.plan.fault.victim(ctx, r)
	if err != nil {
		return err
	}
	r.seen.Disturbed[r.victim.Name] = true
	if r.victim == r.console {
		r.console = r.Nodes[1]
	}
	return nil
}

func (r *rolloutRound) overlapEvents(ctx context.Context) {
	var others sync.WaitGroup
	start := func(group *sync.WaitGroup, e event, delay time.Duration) {
		group.Go(func() {
			backoff.Sleep(ctx, delay)
			if err := e.run(ctx, r); err != nil {
				r.require(rules.Works, fmt.Errorf("%s: %w", e.name, err))
			}
		})
	}
	start(&r.operating, r.plan.operation, 0)
	start(&others, r.plan.side, r.plan.sideDelay)
	start(&others, r.plan.fault, r.plan.faultDelay)
	r.operating.Wait()
	others.Wait()
}

// expectSecret notes which secrets are right after the round's rotation, if it had one.
func (r *rolloutRound) expectSecret() {
	if r.newSecret == "" {
		return
	}
	secrets := []string{r.newSecret}
	for _, rollout := range r.seen.Rollouts {
		// A rotation whose own rollout fails goes back, and this one may have been rolled out with the bad version.
		if rollout.Service == webService && rollout.Behavior != rules.Good {
			secrets = append(secrets, r.expected[webService].Secrets...)
		}
	}
	r.expect(webService, func(e *rules.Expectation) { e.Secrets = secrets })
}
