package chaos

import (
	"context"
	"errors"
	"fmt"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// nodeFaults hit one node during a round's operations. Each undoes what it did before it returns.
var nodeFaults = append([]event{
	{name: "reboot", about: "a node loses power for 1 to 16 s", victim: anyNode, run: reboot},
	{name: "reboot-leader", about: "the leader loses power for 1 to 16 s", victim: leadingNode, run: reboot},
	{name: "dead-node", about: "the pinned service's node is dead until the operation has ended", victim: nodeOf(pinnedService), run: stayDead},
	{name: "kill-daemon", about: "a daemon is killed, and its containers run on", victim: anyNode, run: crashDaemon},
	{name: "kill-leader", about: "the leader's daemon is killed", victim: leadingNode, run: crashDaemon},
	{name: "cut", about: "a node's link is cut for 1 to 16 s", victim: anyNode, run: partition},
	{name: "cut-leader", about: "the leader's link is cut", victim: leadingNode, run: partition},
	{name: "cut-pinned", about: "the link of a node is cut whose task can run nowhere else", victim: nodeOf(pinnedService), run: partition},
	{
		name:     "failover",
		about:    "the database's node is dead until the standby copy has taken over",
		victim:   nodeOf(databaseService),
		run:      forceFailover,
		excludes: "drain", // The cluster fails over neither from nor to a drained node.
	},
	{
		name:     "failover-force",
		about:    "a person forces the healthy database to fail over, which must lose no row",
		victim:   nodeOf(databaseService),
		run:      forceHealthyFailover,
		excludes: "drain",
	},
	{
		name:     "restore-older",
		about:    "a person restores older data by mistake, and goes back to the former standby copy",
		victim:   nodeOf(databaseService),
		run:      restoreOlderData,
		excludes: "drain",
	},
	{
		name:     "restore-backup",
		about:    "a person restores a backup, which may lose only the rows after the time that it states",
		victim:   nodeOf(databaseService),
		run:      restoreBackup,
		excludes: "drain",
	},
	{
		name:     "volume-rm-force",
		about:    "a person removes the volume of the database's dead node, and goes back to the former standby copy",
		victim:   nodeOf(databaseService),
		run:      removeDeadVolume,
		excludes: "drain",
	},
	{
		name:     "volume-reset",
		about:    "a person resets the volume of the database's dead node, and goes back to the former standby copy",
		victim:   nodeOf(databaseService),
		run:      resetDeadVolume,
		excludes: "drain",
	},
}, partialFaultEvents()...)

func anyNode(_ context.Context, r *rolloutRound) (*dev.Node, error) {
	return r.Nodes[r.plan.faultPick%len(r.Nodes)], nil
}

func leadingNode(ctx context.Context, r *rolloutRound) (leader *dev.Node, err error) {
	err = eventually(ctx, patience, func() (err error) {
		leader, err = r.leader(ctx)
		return err
	})
	return leader, err
}

// nodeOf chooses the node of a service with one replica.
func nodeOf(service string) func(context.Context, *rolloutRound) (*dev.Node, error) {
	return func(_ context.Context, r *rolloutRound) (*dev.Node, error) {
		return r.Node(r.settled[service].Tasks[0].Node)
	}
}

func reboot(ctx context.Context, r *rolloutRound) error {
	if err := r.powerOffVictim(); err != nil {
		return err
	}
	backoff.Sleep(ctx, r.plan.faultTime)
	return r.startVictim(ctx)
}

// stayDead shows that an operation comes to its verdict without waiting for the node.
func stayDead(ctx context.Context, r *rolloutRound) error {
	if err := r.powerOffVictim(); err != nil {
		return err
	}
	r.operating.Wait()
	return r.startVictim(ctx)
}

func crashDaemon(ctx context.Context, r *rolloutRound) error {
	r.note("FAULT: the daemon of %s is killed", r.victim.Name)
	if err := killDaemon(r.victim); err != nil {
		return err
	}
	backoff.Sleep(ctx, r.plan.faultTime)
	return r.startVictim(ctx)
}

func partition(ctx context.Context, r *rolloutRound) error {
	r.note("FAULT: the link of %s is cut", r.victim.Name)
	r.away(r.victim, true)
	defer r.away(r.victim, false)
	if err := r.Cut(r.victim); err != nil {
		return err
	}
	backoff.Sleep(ctx, r.plan.faultTime)
	r.note("FAULT ENDS: the link of %s is back", r.victim.Name)
	return r.Heal(r.victim)
}

func forceFailover(ctx context.Context, r *rolloutRound) error {
	if err := r.powerOffVictim(); err != nil {
		return err
	}
	err := eventually(ctx, patience, func() error {
		if err := r.insertRow(ctx); err != nil {
			return fmt.Errorf("the database has not failed over: %w", err)
		}
		r.note("the database takes rows again")
		return nil
	})
	return errors.Join(err, r.startVictim(ctx))
}

func (r *rolloutRound) powerOffVictim() error {
	r.note("FAULT: %s loses power", r.victim.Name)
	r.record(func(seen *rules.Round) { seen.Emptied[r.victim.Name] = true })
	r.away(r.victim, true)
	return r.Kill(r.victim)
}

func (r *rolloutRound) startVictim(ctx context.Context) error {
	r.note("FAULT ENDS: %s starts", r.victim.Name)
	defer r.away(r.victim, false)
	return r.start(ctx, r.victim)
}
