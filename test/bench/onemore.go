package main

import (
	"context"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/manager/api/route"
)

const (
	// otherServices share the other tasks. Each has a route, and one task at first.
	otherServices = 20
	// addedTasks are added to the small service, one after the other.
	addedTasks = 20
	// spreadTime is the part of each measurement that follows the start of the task, in which the other nodes hear of it.
	spreadTime = 500 * time.Millisecond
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

func (b *bench) oneMoreTurn(ctx context.Context) error {
	if err := b.up(ctx, 3, 1); err != nil {
		return err
	}
	bystander := b.Nodes[3]
	if err := b.createServicesAround(ctx, bystander); err != nil {
		return err
	}
	few, err := b.addTasksAmong(ctx, bystander, otherServices)
	if err != nil {
		return err
	}
	many, err := b.addTasksAmong(ctx, bystander, b.opts.others)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("CPU of one more task, with %d others over %d", b.opts.others, otherServices)
	target(1.2).printTimes(what+", median", many.median, few.median)
	target(1.2).printTimes(what+", mean", many.mean, few.mean)
	return nil
}

// createServicesAround creates the small service and the others, on one overlay network. The bystander runs none of them. It runs one
// task of its own on that network, so it has to know them all.
func (b *bench) createServicesAround(ctx context.Context, bystander *dev.Node) error {
	elsewhere := &swarm.Placement{Constraints: []string{"node.hostname!=" + b.hostname(bystander)}}
	if err := b.createSite(ctx, 1, func(s *swarm.ServiceSpec) { s.TaskTemplate.Placement = elsewhere }); err != nil {
		return err
	}
	create := func(name string, placement *swarm.Placement) error {
		spec := b.siteSpec(1)
		spec.Name = name
		spec.Labels[route.Label] = name + ".test:8080"
		spec.TaskTemplate.Placement = placement
		return errOf(b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: spec}))
	}
	if err := create("resident", &swarm.Placement{Constraints: []string{"node.hostname==" + b.hostname(bystander)}}); err != nil {
		return err
	}
	return repeat(otherServices, func(i int) error { return create(fmt.Sprint("other", i), elsewhere) })
}

// scaleOthers leaves the small service with one task, and the other services with so many in all.
func (b *bench) scaleOthers(ctx context.Context, others int) error {
	if err := b.scaleSite(ctx, 1); err != nil {
		return err
	}
	replicas := uint64(others / otherServices)
	err := repeat(otherServices, func(i int) error {
		return b.change(ctx, fmt.Sprint("other", i), func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &replicas })
	})
	if err != nil {
		return err
	}
	return b.awaitTasks(ctx, others+2) // with the small service and the resident
}

func (b *bench) addTasksAmong(ctx context.Context, bystander *dev.Node, others int) (addedCost, error) {
	if err := b.scaleOthers(ctx, others); err != nil {
		return addedCost{}, err
	}
	time.Sleep(settleTime)
	idle := b.usualIdleSecond(bystander)
	stopProfile, err := b.record(fmt.Sprint("one-more", others))
	if err != nil {
		return addedCost{}, err
	}
	defer stopProfile()
	var costs []time.Duration
	var total time.Duration
	for added := range uint64(addedTasks) {
		before, began := b.daemonCPU(bystander), time.Now()
		if err := b.scaleSite(ctx, added+2); err != nil {
			return addedCost{}, err
		}
		time.Sleep(spreadTime)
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

// usualIdleSecond returns the median processor time of a few seconds.
func (b *bench) usualIdleSecond(node *dev.Node) time.Duration {
	var seconds []time.Duration
	for range 7 {
		before := b.daemonCPU(node)
		time.Sleep(time.Second)
		seconds = append(seconds, b.daemonCPU(node)-before)
	}
	return middle(seconds)
}
