package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// measurePartialFaults prints the table of partial faults. Each row has a new cluster, so that no fault profits from what an earlier one has
// moved. A row mostly waits, so several run side by side.
func measurePartialFaults(ctx context.Context, o measureOptions, built programs) (broken int, err error) {
	rows, err := selectRows(o.rows)
	if err != nil {
		return 0, err
	}
	begun := time.Now()
	machine := newBusy()
	queue := make(chan *tableRow)
	var clusters sync.WaitGroup
	for i := range max(o.parallel, 1) {
		clusters.Go(func() {
			for row := range queue {
				row.err = withStacks(ctx, o, built, fmt.Sprint(o.name, i), row.measure)
				fmt.Printf("%7.1f %s\n", time.Since(begun).Seconds(), strings.Join(row.cells(), " | "))
			}
		})
	}
	for _, row := range rows {
		if ctx.Err() == nil {
			queue <- row
		}
	}
	close(queue)
	clusters.Wait()
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	broken, err = printTable(os.Stdout, rows)
	fmt.Printf("%d rows in %v; %s\n", len(rows), time.Since(begun).Round(time.Second), machine)
	return broken, err
}

// withStacks runs a measurement on a new cluster with the stacks of "chaos rollouts", a disk for each node, and a web task on each.
func withStacks(ctx context.Context, o measureOptions, built programs, cluster string, measure action) (err error) {
	if err := favorClients(); err != nil {
		return err
	}
	run := newRolloutRun(options{name: cluster, diskMiB: nodeDiskMiB}, o.out)
	defer func() {
		run.down()
		for _, complaint := range run.complains {
			err = errors.Join(err, errors.New(complaint))
		}
	}()
	if err := run.startCluster(ctx, built); err != nil {
		return err
	}
	err = run.prepare(ctx, "setup", func(ctx context.Context, r *rolloutRound) error {
		if err := installStacks(ctx, r); err != nil {
			return err
		}
		return r.scaleWebTo(ctx, len(r.Nodes))
	})
	if err != nil {
		return err
	}
	return measure(ctx, run.newRound("measure", roundPlan{}))
}

func (row *tableRow) measure(ctx context.Context, r *rolloutRound) error {
	r.name = row.target.name + "-" + row.fault.name
	r.plan.fault.victim = row.target.victim
	if err := r.chooseVictim(ctx); err != nil {
		return err
	}
	onVictim := func(task rules.Task) bool { return task.Node == r.victim.Name }
	if !slices.ContainsFunc(r.settled[webService].Tasks, onVictim) {
		return fmt.Errorf("%s has no web task that the fault could hit", r.victim.Name)
	}
	var observeErr error
	err := row.fault.during(ctx, r, func() { observeErr = row.observe(ctx, r) })
	return errors.Join(err, observeErr)
}

// observe waits for the recovery and then deploys. An earlier deploy would end the fault of a task by replacing it.
func (row *tableRow) observe(ctx context.Context, r *rolloutRound) error {
	probes := r.startProbes(ctx, row.target.probes)
	row.recovered = probes.awaitRecovery(ctx, row.promisedProbes())

	oldVersion := r.versions()[webService]
	begun := time.Now()
	deployErr := deployWeb(ctx, r)
	ended := time.Now()
	backoff.Sleep(ctx, 2*time.Second) // The probes sample which version answers now.
	row.results = probes.stop()
	row.deployTime = ended.Sub(begun)
	newVersion := r.versions()[webService]
	row.deployed = newVersion != oldVersion && r.hasAnswered(newVersion, ended) && !r.hasAnswered(oldVersion, ended)

	standby, standbyErr := r.inspectStandby(ctx)
	row.failedOver = standby.FailedOver != ""
	// The row to compare with may still be running, so it is not known yet whether this one's evidence will be needed.
	r.noteRequests()
	return errors.Join(deployErr, standbyErr, r.saveEvidence(ctx))
}

// hasAnswered reports whether a version has answered a request that was sent after a time. The clients must have stopped.
func (r *rolloutRound) hasAnswered(version string, after time.Time) bool {
	return slices.ContainsFunc(r.seen.Requests, func(request rules.Request) bool {
		return request.Sent.After(after) && request.Answer.Version == version
	})
}
