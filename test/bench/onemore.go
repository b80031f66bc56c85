package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"

	"skein/cmd/dev"
	"skein/manager/api/route"
)

const (
	// otherServices share the other tasks. Each has a route.
	otherServices = 20
	// addedTasks are added to the small service, one after the other. To stay small, it shrinks to one task after each tasksInARow.
	addedTasks  = 60
	tasksInARow = 20
	// shrinkTime keeps the removal of those tasks out of the next measurement.
	shrinkTime = 3 * time.Second
	// spreadTime is the part of each measurement that follows the start of the task, in which the other nodes hear of it.
	spreadTime = 500 * time.Millisecond
	// idleSeconds are sampled for the idle cost. An idle second costs more than an added task, so an error in it would decide the ratio.
	idleSeconds = 45
)

// addedCost is what a node pays for a task that starts elsewhere, beyond its idle cost. The mean also has what happens seldom, such as
// a garbage collection or a full comparison with the kernel.
type addedCost struct{ median, mean time.Duration }

// oneMore measures what one more task of a small service costs a worker that does not run it, among few and among many other tasks.
func (b *bench) oneMore(ctx context.Context) error {
	if b.opts.others <= otherServices || b.opts.others%otherServices != 0 {
		return fmt.Errorf("-others %d: want a multiple of %d, from %d", b.opts.others, otherServices, 2*otherServices)
	}
	return repeat(max(b.opts.passes, 1), func(pass int) error {
		return b.inTurns(pass, func(c *bench, v build) error {
			fmt.Printf(" %s\n", v)
			return c.oneMoreTurn(ctx)
		})
	})
}

// oneMoreTurn measures two clusters at the same time. One after the other, the machine's speed would drift by more than the target allows.
func (b *bench) oneMoreTurn(ctx context.Context) (err error) {
	sizes := [2]int{otherServices, b.opts.others}
	var clusters [2]*bench
	for i, others := range sizes {
		clusters[i] = &bench{opts: b.opts, dir: b.dir}
		clusters[i].opts.name += fmt.Sprint(i)
		defer func() { err = errors.Join(err, clusters[i].down()) }()
		if err := clusters[i].upWithOthers(ctx, others); err != nil {
			return err
		}
	}
	time.Sleep(settleTime)
	var costs [2]addedCost
	var both errgroup.Group
	for i, others := range sizes {
		both.Go(func() (err error) {
			costs[i], err = clusters[i].addTasksAmong(ctx, others)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}
	what := fmt.Sprintf("CPU of one more task, with %d others over %d", sizes[1], sizes[0])
	target(1.2).printTimes(what+", median", costs[1].median, costs[0].median)
	target(1.2).printTimes(what+", mean", costs[1].mean, costs[0].mean)
	return nil
}

// upWithOthers runs the small service and the other tasks on three managers and one overlay network. The only worker is the bystander.
// It runs one task of its own on that network, so it has to know them all.
func (b *bench) upWithOthers(ctx context.Context, others int) error {
	if err := b.up(ctx, 3, 1); err != nil {
		return err
	}
	onManagers := &swarm.Placement{Constraints: []string{"node.role==manager"}}
	if err := b.createSite(ctx, 1, func(s *swarm.ServiceSpec) { s.TaskTemplate.Placement = onManagers }); err != nil {
		return err
	}
	create := func(name string, replicas int, placement *swarm.Placement) error {
		spec := b.siteSpec(uint64(replicas))
		spec.Name = name
		spec.Labels[route.Label] = name + ".test:8080"
		spec.TaskTemplate.Placement = placement
		return errOf(b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: spec}))
	}
	if err := create("resident", 1, &swarm.Placement{Constraints: []string{"node.role==worker"}}); err != nil {
		return err
	}
	for i := range otherServices {
		if err := create(fmt.Sprint("other", i), others/otherServices, onManagers); err != nil {
			return err
		}
	}
	return b.awaitTasks(ctx, others+2) // with the small service and the resident
}

func (b *bench) addTasksAmong(ctx context.Context, others int) (addedCost, error) {
	bystander := b.Nodes[len(b.Nodes)-1]
	idle := b.usualIdleSecond(bystander)
	stopProfile, err := b.record(fmt.Sprint("one-more", others))
	if err != nil {
		return addedCost{}, err
	}
	defer stopProfile()
	var costs []time.Duration
	var total time.Duration
	for added := range uint64(addedTasks) {
		running := 1 + added%tasksInARow
		if running == 1 && added > 0 {
			if err := b.scaleSite(ctx, running); err != nil {
				return addedCost{}, err
			}
			time.Sleep(shrinkTime)
		}
		before, began := b.daemonCPU(bystander), time.Now()
		if err := b.scaleSite(ctx, running+1); err != nil {
			return addedCost{}, err
		}
		time.Sleep(spreadTime)
		// A node's timers fire at fixed moments of each second, so only whole seconds have a fair share of them.
		time.Sleep(time.Second - time.Since(began)%time.Second)
		idleShare := time.Duration(float64(idle) * time.Since(began).Seconds())
		cost := b.daemonCPU(bystander) - before - idleShare
		costs = append(costs, cost)
		total += cost
	}
	row(fmt.Sprintf("CPU among %d, less %s a second idle", others, ms(idle)), costs, 0)
	// A node that had dropped out of the cluster would look cheap.
	_, err = visit(bystander)
	return addedCost{median: middle(costs), mean: total / addedTasks}, err
}

// usualIdleSecond returns the median processor time of an idle second.
func (b *bench) usualIdleSecond(node *dev.Node) time.Duration {
	var seconds []time.Duration
	for range idleSeconds {
		before := b.daemonCPU(node)
		time.Sleep(time.Second)
		seconds = append(seconds, b.daemonCPU(node)-before)
	}
	return middle(seconds)
}
