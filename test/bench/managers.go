package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"
)

const (
	// managersIdleTime is long enough for most timers to have their turn.
	managersIdleTime = time.Minute
	// Each fault is repeated so often, unless -rounds is less. Swarm takes several times as long to recover.
	faultRounds      = 7
	swarmFaultRounds = 3
)

// contender is a cluster of three managers, with its figures.
type contender struct {
	*bench
	label                  string
	idleCPU                time.Duration // of one manager in a second
	failovers, firstWrites []time.Duration
}

// managers measures what idle managers cost, and how soon they get over a death, since slower timers would trade one for the other.
// The clusters of all builds and of Swarm run at the same time: they mostly wait, and whatever else the machine does affects all alike.
func (b *bench) managers(ctx context.Context) (err error) {
	var all []*contender
	for _, v := range b.compared() {
		all = append(all, &contender{bench: b.with(v), label: v.String()})
	}
	if b.hasSwarm() {
		all = append(all, &contender{bench: b.withSwarm(), label: "Swarm"})
	}
	for i, c := range all {
		c.opts.name += fmt.Sprint(i)
		defer func() { err = errors.Join(err, c.down()) }()
		if err := c.up(ctx, 3, 0); err != nil {
			return fmt.Errorf("with %s: %w", c.label, err)
		}
	}
	if err := measureIdle(all); err != nil {
		return err
	}
	var faults errgroup.Group
	for _, c := range all {
		faults.Go(func() error {
			if err := c.measureFaults(ctx); err != nil {
				return fmt.Errorf("with %s: %w", c.label, err)
			}
			return nil
		})
	}
	err = faults.Wait()
	printRecovery(all)
	return err
}

func measureIdle(all []*contender) error {
	time.Sleep(settleTime)
	var window sync.WaitGroup
	for _, c := range all {
		window.Go(func() {
			before := c.cpu()
			time.Sleep(managersIdleTime)
			c.idleCPU = perSecond(c.cpu()-before, managersIdleTime) / time.Duration(len(c.Nodes))
		})
	}
	window.Wait()
	last := all[len(all)-1]
	for _, c := range all {
		fmt.Printf(" %s\n  CPU %s a node and second\n", c.label, ms(c.idleCPU))
		if err := c.printMemory(); err != nil {
			return err
		}
		if last.isSwarm && c != last {
			target(0.8).printTimes("an idle manager's CPU a second, over Swarm's", c.idleCPU, last.idleCPU)
		}
	}
	return nil
}

// printRecovery compares the first contender with the others.
func printRecovery(all []*contender) {
	for _, c := range all {
		row("node killed to tasks run, "+c.label, c.failovers, 0)
		row("leader killed to first write, "+c.label, c.firstWrites, 0)
	}
	ours := all[0]
	for _, other := range all[1:] {
		if len(ours.firstWrites) == 0 || len(other.firstWrites) == 0 {
			continue // Its measurement failed.
		}
		writeTarget := target(1)
		if other.isSwarm {
			writeTarget = 0.2
		}
		target(1).printTimes("node killed to tasks run, over "+other.label, middle(ours.failovers), middle(other.failovers))
		writeTarget.printTimes("leader killed to first write, over "+other.label, middle(ours.firstWrites), middle(other.firstWrites))
	}
}

// measureFaults kills a follower several times, and then the leader.
func (c *contender) measureFaults(ctx context.Context) error {
	rounds := min(faultRounds, c.opts.rounds)
	if c.isSwarm {
		rounds = min(rounds, swarmFaultRounds)
	}
	// The rests differ, so that the deaths do not all fall at the same point between two heartbeats.
	rest := func(round int) time.Duration { return 2*time.Second + time.Duration(round)*300*time.Millisecond }
	if err := repeat(rounds, func(round int) error { return c.killFollower(ctx, rest(round)) }); err != nil {
		return err
	}
	return repeat(rounds, func(round int) error { return c.killLeader(ctx, rest(round)) })
}

func (c *contender) killFollower(ctx context.Context, rest time.Duration) error {
	took, _, err := c.loseLastNode(ctx, rest)
	if err != nil {
		return err
	}
	c.failovers = append(c.failovers, took)
	if err := c.remove(ctx, "safe"); err != nil {
		return err
	}
	return c.revive(ctx, len(c.Nodes)-1)
}

func (c *contender) killLeader(ctx context.Context, rest time.Duration) error {
	time.Sleep(rest)
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := c.Kill(c.Nodes[leader]); err != nil {
		return err
	}
	if err := firstWrite(ctx, c.apis[(leader+1)%len(c.apis)]); err != nil {
		return err
	}
	c.firstWrites = append(c.firstWrites, time.Since(began))
	return c.revive(ctx, leader)
}

// firstWrite returns when the cluster has accepted a write. The attempts overlap, because one that was passed to the dead leader may
// hang for longer than the election takes.
func firstWrite(ctx context.Context, api *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, waitTime)
	defer cancel()
	results := make(chan error)
	attempt := func() {
		name := fmt.Sprint("write-", time.Now().UnixNano())
		_, err := api.ConfigCreate(ctx, client.ConfigCreateOptions{Spec: swarm.ConfigSpec{Annotations: swarm.Annotations{Name: name}, Data: []byte("x")}})
		select {
		case results <- err:
		case <-ctx.Done():
		}
	}
	var lastErr error
	for tick := time.Tick(pollStep); ; {
		select {
		case <-tick:
			go attempt()
		case lastErr = <-results:
			if lastErr == nil {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("no write was accepted after the leader's death: %w", errors.Join(ctx.Err(), lastErr))
		}
	}
}

// revive starts a killed manager, and waits until it sees all managers ready and reachable.
func (b *bench) revive(ctx context.Context, i int) (err error) {
	if b.isSwarm {
		err = errors.Join(b.Heal(b.Nodes[i]), b.startDockerd(ctx, i))
	} else {
		err = b.Start(ctx, b.Nodes[i])
	}
	if err != nil {
		return err
	}
	return b.until(ctx, func() error {
		list, err := b.apis[i].NodeList(ctx, client.NodeListOptions{})
		for _, n := range list.Items {
			reachable := n.ManagerStatus != nil && n.ManagerStatus.Reachability == swarm.ReachabilityReachable
			if !reachable || n.Status.State != swarm.NodeStateReady {
				return fmt.Errorf("the manager %s is not back: %+v, %+v", n.ID, n.Status, n.ManagerStatus)
			}
		}
		return err
	})
}
