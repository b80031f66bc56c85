package chaos

import (
	"context"
	"fmt"
	"sync"
	"time"

	"skein/test/soak/chaos/rules"
)

// operations are what a round is about. A stack has one deploy at a time, so a round has one of them.
var operations = []event{
	{name: "deploy", about: "a good version of the web service and the worker", run: deploying(rules.Good, webService, workerService)},
	{name: "deploy-crash", about: "a version that crashes at startup", run: deploying(rules.Crashes, webService)},
	{name: "deploy-late-crash", about: "a version that serves, and crashes within its monitor time", run: deploying(rules.CrashesLate, webService)},
	{name: "deploy-errors", about: "a version that answers every request with 500", run: deploying(rules.AnswersErrors, webService)},
	{name: "deploy-too-large", about: "a version that fits no node, start-first", run: deploying(rules.TooLarge, webService)},
	{name: "worker-too-large", about: "a version that fits no node, stop-first", run: deploying(rules.TooLarge, workerService)},
	{name: "canary", about: "a good version, through a canary", run: deploying(rules.Good, canaryService)},
	{name: "canary-errors", about: "a canary that answers every request with 500", run: deploying(rules.AnswersErrors, canaryService)},
	{name: "update", about: "service update to a good version", run: updateWeb},
	{name: "update-crash", about: "service update to a crashing version, which has to roll back", run: updateWebToCrash},
	{name: "update-rollback", about: "service update, then stack rollback", run: undoing(updateWeb)},
	{name: "rollback", about: "a good deploy, then stack rollback", run: undoing(deployWeb)},
	{name: "rollback-twice", about: "two good deploys, then two rollbacks", run: undoing(deployWeb, deployWeb)},
	{name: "rollback-slow-stop", about: "a rollback while long requests keep tasks from stopping", run: rollBackUnderLongRequests},
	{name: "scale-to-zero", about: "the worker, which is slow to stop, is scaled to zero and back", run: scaleWorkerToZero},
	{name: "env-set", about: "a deploy without variables, env set, then stack rollback", run: onTeamApp(deployStaleCheckout, setVariable, rollBackTeamApp)},
	{name: "env-unset", about: "env set, env unset, then a deploy without variables", run: onTeamApp(setVariable, unsetVariable, deployStaleCheckout)},
	{name: "stale-checkout", about: "a rotation and a route password, then a deploy that knows neither", run: onTeamApp(rotateTeamSecret, setRoutePassword, deployStaleCheckout)},
	{name: "preview", about: "a preview with variables of its own is deployed and removed", run: onTeamApp(previewTeamApp)},
	{name: "stack-rm", about: "env set, stack rm, then a deploy, which must get the variable", run: onTeamApp(setVariable, removeTeamApp, installTeamApp)},
	{
		name:         "deploy-unprotected",
		about:        "a file without the database's backup and standby settings, which must both go on",
		run:          deployWithoutProtection,
		withoutFault: true, // It turns automatic failover off, on which the faults count.
	},
}

// sideOperations are what a second person does meanwhile.
var sideOperations = []event{
	{name: "scale", about: "the web service is scaled to between 3 and 7 replicas", run: scaleWeb},
	{name: "secret", about: "the web service's secret gets a new version", run: rotateSecret},
	{name: "drain", about: "a node is drained, and activated once it is empty", run: drainNode},
	{name: "backup", about: "the database is backed up", run: backUpDatabase},
}

var deployWeb = deploying(rules.Good, webService)

// deploying returns a deploy that gives a service a version with the behavior. Other services of its stack can get a good version with it.
func deploying(behavior rules.Behavior, service string, others ...string) action {
	return func(ctx context.Context, r *rolloutRound) error {
		versions := r.versions()
		versions[service] = r.newName("v")
		for _, other := range others {
			versions[other] = versions[service]
		}
		args, err := r.writeStack(service, behavior, versions)
		if err != nil {
			return err
		}
		if behavior == rules.TooLarge {
			// The deploy would wait ten minutes for room.
			args = append(args, "--timeout", "10s")
		}
		if r.rollOut(ctx, rules.Rollout{Command: rules.Deploy, Service: service, Behavior: behavior}, args...) == 0 {
			r.expectVersions(versions)
		}
		return nil
	}
}

func updateWeb(ctx context.Context, r *rolloutRound) error {
	r.updateService(ctx, rules.Good)
	return nil
}

func updateWebToCrash(ctx context.Context, r *rolloutRound) error {
	r.updateService(ctx, rules.Crashes, "--update-failure-action", "rollback")
	return nil
}

func (r *rolloutRound) updateService(ctx context.Context, behavior rules.Behavior, flags ...string) {
	version := r.newName("v")
	rollout := rules.Rollout{Command: rules.Update, Service: webService, Behavior: behavior}
	args := []string{"service", "update", "--quiet", "--env-add", "VERSION=" + version, "--env-add", "BEHAVIOR=" + string(behavior)}
	args = append(args, flags...)
	if r.rollOut(ctx, rollout, append(args, webService)...) == 0 {
		r.expectVersions(map[string]string{webService: version})
	}
}

// undoing returns an action that makes changes to the web service, and then rolls back each one that succeeded.
func undoing(changes ...action) action {
	return func(ctx context.Context, r *rolloutRound) error {
		if len(changes) == 0 {
			return nil
		}
		before := r.versions()
		if err := changes[0](ctx, r); err != nil {
			return err
		}
		if r.versions()[webService] == before[webService] {
			return nil // The change has failed, which the judges report.
		}
		if err := undoing(changes[1:]...)(ctx, r); err != nil {
			return err
		}
		r.rollBack(ctx, before)
		return nil
	}
}

// rollBack runs "stack rollback", which has to find its way to the versions by itself.
func (r *rolloutRound) rollBack(ctx context.Context, versions map[string]string) {
	rollout := rules.Rollout{Command: rules.Rollback, Service: webService, Behavior: rules.Good}
	if r.rollOut(ctx, rollout, "stack", "rollback", "shop") == 0 {
		r.expectVersions(versions)
	}
}

func rollBackUnderLongRequests(ctx context.Context, r *rolloutRound) error {
	before := r.versions()
	if err := deployWeb(ctx, r); err != nil {
		return err
	}
	abandoned := r.versions()[webService]
	if abandoned == before[webService] {
		return nil // The deploy has failed, which the judges report.
	}

	var rollback sync.WaitGroup
	defer rollback.Wait()
	holding, hangUp := context.WithCancel(ctx)
	defer hangUp()
	if err := r.holdRequests(holding); err != nil {
		return err
	}
	rollback.Go(func() { r.rollBack(ctx, before) })

	// The requests are held until the version is gone, so a rollback that waits for them never gets there, however fast the machine is.
	err := eventually(ctx, 90*time.Second, func() error { return r.checkOutOfRotation(ctx, abandoned) })
	r.record(func(seen *rules.Round) { seen.RollbackWaited = err != nil })
	r.note("the long requests end")
	return nil
}

func scaleWorkerToZero(ctx context.Context, r *rolloutRound) error {
	for _, replicas := range []int{0, workerReplicas} {
		if _, err := r.insist(ctx, "service", "scale", fmt.Sprintf("%s=%d", workerService, replicas)); err != nil {
			return err
		}
		var running int
		err := eventually(ctx, patience, func() (err error) {
			running, err = r.countRunning(ctx, "service", workerService)
			return err
		})
		if err != nil {
			return err
		}
		r.record(func(seen *rules.Round) {
			seen.Scalings = append(seen.Scalings, rules.Scaling{Wanted: replicas, Running: running})
		})
	}
	return nil
}

func scaleWeb(ctx context.Context, r *rolloutRound) error {
	return r.scaleWebTo(ctx, 3+r.plan.sidePick%5)
}

func (r *rolloutRound) scaleWebTo(ctx context.Context, replicas int) error {
	r.record(func(seen *rules.Round) { seen.Adjusted[webService] = true })
	r.expect(webService, func(e *rules.Expectation) { e.Replicas = replicas })
	// A command that waited could fail with the deploy beside it. Repeating it then would hide a rollback that had undone the scaling.
	_, err := r.insist(ctx, "service", "scale", "--detach", fmt.Sprintf("%s=%d", webService, replicas))
	return err
}

func rotateSecret(ctx context.Context, r *rolloutRound) error {
	r.newSecret = r.newName("secret")
	if err := r.writeFile(secretName, r.newSecret); err != nil {
		return err
	}
	r.record(func(seen *rules.Round) { seen.Adjusted[webService] = true })
	_, err := r.insist(ctx, "secret", "update", "--detach", secretName, secretName)
	return err
}

func drainNode(ctx context.Context, r *rolloutRound) error {
	// Every other drain takes the last replica of a service.
	node := r.pinnedNode()
	if r.plan.sidePick%2 == 0 {
		node = r.Nodes[r.plan.sidePick%len(r.Nodes)]
	}
	host := r.hostname(node)
	output, err := r.insist(ctx, "node", "update", "--availability", "drain", host)
	if err != nil {
		return err
	}
	drained := rules.Drain{Output: output}
	if node == r.pinnedNode() {
		drained.Stranded = []string{pinnedService}
	}
	r.record(func(seen *rules.Round) {
		seen.Emptied[node.Name] = true
		seen.Drains = append(seen.Drains, drained)
	})

	err = eventually(ctx, patience, func() error {
		running, err := r.countRunning(ctx, "node", host)
		if running > 0 {
			return fmt.Errorf("the drain was not carried out: %d tasks still run on %s", running, node.Name)
		}
		return err
	})
	r.require(rules.KeepsServing, err)
	_, err = r.insist(ctx, "node", "update", "--availability", "active", host)
	return err
}

func backUpDatabase(ctx context.Context, r *rolloutRound) error {
	_, err := r.insist(ctx, "backup", "run", databaseVolume)
	return err
}
