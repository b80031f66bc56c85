package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"skein/runtime/backoff"
	"skein/runtime/cgroup"
)

// What daemons log when they raise an alarm. The logs also have those that are over before anybody asks.
const (
	electionLog = "msg=leading "
	nodeDownLog = "node is down"
	unfitLog    = "this node is unfit"
)

// measureStrain lets a task on every healthy node use all of its processors and its disk. Nothing may move, and no node may be marked.
func measureStrain(ctx context.Context, o measureOptions, built programs) (broken int, err error) {
	err = withStacks(ctx, o, built, o.name, func(ctx context.Context, r *rolloutRound) error {
		alarms, err := r.strainNodes(ctx, time.Duration(o.minutes*float64(time.Minute)))
		for _, alarm := range alarms {
			r.say("FALSE ALARM: %s", alarm)
		}
		broken = len(alarms)
		if err != nil {
			return err
		}
		if broken > 0 {
			return r.saveEvidence(ctx)
		}
		r.say("no task, leader or volume has moved, and no node was marked unfit or down")
		return nil
	})
	return broken, err
}

func (r *rolloutRound) strainNodes(ctx context.Context, length time.Duration) (alarms []string, err error) {
	// A development cluster gives a manager 16 times the processor share of a worker. The managers' load would then take the workers'
	// processors away, which it cannot do to real machines.
	for _, node := range r.Nodes {
		if err := cgroup.Weigh(r.Group(node), 1024); err != nil {
			return nil, err
		}
	}
	logged := map[string]int{}
	for _, message := range []string{electionLog, nodeDownLog, unfitLog} {
		logged[message] = countInLogs(r.Nodes, message)
	}
	// Without restarts, tasks that run at the end have run all the time.
	_, err = r.insist(ctx, "service", "create", "--detach", "--name", "strain", "--mode", "global", "--restart-condition", "none",
		"--env", "ROLE=strain", r.repo+"/app:1")
	if err != nil {
		return nil, err
	}
	if err := eventually(ctx, patience, func() error { return r.checkStrained(ctx) }); err != nil {
		return nil, err
	}
	alarms = r.watchStrain(ctx, length)
	if err := r.checkStrained(ctx); err != nil {
		alarms = append(alarms, err.Error())
	}
	if _, err := r.insist(ctx, "service", "rm", "strain"); err != nil {
		return alarms, err
	}
	moves, err := r.findMoves(ctx)
	for message, before := range logged {
		if count := countInLogs(r.Nodes, message) - before; count > 0 {
			alarms = append(alarms, fmt.Sprintf("the daemons logged %q %d times", message, count))
		}
	}
	return append(alarms, moves...), err
}

func (r *rolloutRound) checkStrained(ctx context.Context) error {
	running, err := r.countRunning(ctx, "service", "strain")
	if err == nil && running != len(r.Nodes) {
		return fmt.Errorf("the load runs on %d of %d nodes", running, len(r.Nodes))
	}
	return err
}

// watchStrain uses the stacks for a time, and returns what the managers held against nodes meanwhile.
func (r *rolloutRound) watchStrain(ctx context.Context, length time.Duration) (alarms []string) {
	r.say("strain: disk and processor load on %d nodes for %v", len(r.Nodes), length)
	machine := newBusy()
	probes := r.startProbes(ctx, allProbes)
	for begun := time.Now(); time.Since(begun) < length && ctx.Err() == nil; backoff.Sleep(ctx, time.Second) {
		if err := r.checkAllFit(ctx); err != nil && !slices.Contains(alarms, err.Error()) {
			r.say("  %v", err)
			alarms = append(alarms, err.Error())
		}
	}
	results := probes.stop()
	r.say("  %s", machine)
	for _, kind := range allProbes {
		r.say("  %s: %d of %d requests failed", kind, results[kind].failed, results[kind].sent)
	}
	return alarms
}

// findMoves returns the tasks and the volume that are not where they were when the cluster had last settled.
func (r *rolloutRound) findMoves(ctx context.Context) (moves []string, err error) {
	services, err := r.settle(ctx)
	if err != nil {
		return nil, err
	}
	for name, before := range r.settled {
		if after := services[name]; !slices.Equal(before.Tasks, after.Tasks) {
			moves = append(moves, fmt.Sprintf("the tasks of %s went from %v to %v", name, before.Tasks, after.Tasks))
		}
	}
	standby, err := r.inspectStandby(ctx)
	if standby.FailedOver != "" {
		moves = append(moves, databaseVolume+": "+standby.FailedOver)
	}
	return moves, err
}
