package main

import (
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

const (
	pollStep = 40 * time.Millisecond // asking costs CPU that is measured
	waitTime = time.Minute

	noMonitor      = time.Millisecond // 0 would mean the default
	defaultMonitor = 5 * time.Second
)

func (b *bench) create(ctx context.Context, name string, n uint64, order swarm.UpdateOrder) error {
	return b.createMonitored(ctx, name, n, order, noMonitor)
}

func (b *bench) createMonitored(ctx context.Context, name string, n uint64, order swarm.UpdateOrder, monitor time.Duration) error {
	zero := time.Duration(0)
	_, err := b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name, Labels: b.newClusterDefaults()},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: b.image("v1")}, RestartPolicy: &swarm.RestartPolicy{Delay: &zero},
			Networks: []swarm.NetworkAttachmentConfig{{Target: "bench"}},
		},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &n}},
		UpdateConfig: &swarm.UpdateConfig{Parallelism: 2, Order: order, Monitor: monitor},
	}})
	return err
}

// change repeats an update that came out of sequence: the end of the update before it gives the service a new version, too.
func (b *bench) change(ctx context.Context, name string, f func(*swarm.ServiceSpec)) error {
	err := b.changeOnce(ctx, name, f)
	if errdefs.IsConflict(err) {
		return b.changeOnce(ctx, name, f)
	}
	return err
}

func (b *bench) changeOnce(ctx context.Context, name string, f func(*swarm.ServiceSpec)) error {
	in, err := b.apis[0].ServiceInspect(ctx, name, client.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	spec := in.Service.Spec
	f(&spec)
	_, err = b.apis[0].ServiceUpdate(ctx, in.Service.ID, client.ServiceUpdateOptions{Version: in.Service.Version, Spec: spec})
	return err
}

// running counts the service's running tasks with an image, and those of others that still run.
func (b *bench) running(ctx context.Context, name, image string) (n, others int, err error) {
	res, err := b.apis[0].TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", name)})
	for _, t := range res.Items {
		switch {
		case t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning:
			if t.Status.State == swarm.TaskStateRunning {
				others++
			}
		case t.Spec.ContainerSpec.Image == image:
			n++
		default:
			others++
		}
	}
	return n, others, err
}

// await polls until exactly n tasks of the image run and no others.
func (b *bench) await(ctx context.Context, name, image string, n int) error {
	ctx, cancel := context.WithTimeout(ctx, waitTime)
	defer cancel()
	tick := time.NewTicker(pollStep)
	defer tick.Stop()
	for {
		have, others, err := b.running(ctx, name, image)
		if err != nil {
			return err
		}
		if have == n && others == 0 {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("service %s: %d of %d tasks run, and %d others", name, have, n, others)
		}
	}
}

func (b *bench) network(ctx context.Context) error {
	if _, err := b.apis[0].NetworkInspect(ctx, "bench", client.NetworkInspectOptions{}); err == nil {
		return nil
	}
	_, err := b.apis[0].NetworkCreate(ctx, "bench", client.NetworkCreateOptions{Driver: "overlay"})
	return err
}

// remove deletes a service and waits until nothing of it runs.
func (b *bench) remove(ctx context.Context, name string) error {
	if _, err := b.apis[0].ServiceRemove(ctx, name, client.ServiceRemoveOptions{}); err != nil {
		return err
	}
	limit := time.Now().Add(waitTime)
	for {
		ps, err := b.processes()
		if err != nil {
			return err
		}
		left := 0
		for _, p := range ps {
			if p.role == "container" {
				left++
			}
		}
		if left == 0 {
			return nil
		}
		if time.Now().After(limit) {
			return fmt.Errorf("%d processes of service %s are left", left, name)
		}
		time.Sleep(5 * pollStep)
	}
}

// serviceRounds says how often a change of a service is measured. Swarm takes up to half a minute for one, so it gets a single round.
func (b *bench) serviceRounds(usual int) int {
	if b.isSwarm {
		return 1
	}
	return usual
}

// scale grows a service from one task to many, with the image on all nodes.
func (b *bench) scale(ctx context.Context) error {
	if err := b.network(ctx); err != nil {
		return err
	}
	var walls []time.Duration
	var cpu time.Duration
	roles := map[string]time.Duration{}
	for range b.serviceRounds(3) {
		if err := b.create(ctx, "many", uint64(len(b.Nodes)), swarm.UpdateOrderStopFirst); err != nil {
			return err
		}
		if err := b.await(ctx, "many", b.image("v1"), len(b.Nodes)); err != nil { // every node has the image now
			return err
		}
		if err := b.resize(ctx, "many", 1); err != nil {
			return err
		}
		time.Sleep(time.Second) // leave the shrinking behind
		was, err := b.roleCPU()
		if err != nil {
			return err
		}
		c0, begun := b.cpu(), time.Now()
		if err := b.resize(ctx, "many", uint64(b.opts.tasks)); err != nil {
			return err
		}
		walls = append(walls, time.Since(begun))
		cpu += b.cpu() - c0
		is, err := b.roleCPU()
		if err != nil {
			return err
		}
		for r := range is {
			roles[r] += is[r] - was[r]
		}
		if err := b.remove(ctx, "many"); err != nil {
			return err
		}
	}
	b.report(fmt.Sprintf("scale 1→%d", b.opts.tasks), walls, cpu)
	n := time.Duration(len(walls) * (b.opts.tasks - 1))
	fmt.Printf("  CPU per task: %s in all; daemons %s, supervisors %s\n", ms(cpu/n), ms(roles["daemon"]/n), ms(roles["supervisor"]/n))
	return nil
}

func (b *bench) resize(ctx context.Context, name string, n uint64) error {
	if err := b.change(ctx, name, func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &n }); err != nil {
		return err
	}
	return b.await(ctx, name, b.image("v1"), int(n))
}

// update replaces ten tasks, two at a time, in either order.
func (b *bench) update(ctx context.Context) error { return b.updateMonitored(ctx, noMonitor) }

func (b *bench) updateMonitored(ctx context.Context, monitor time.Duration) error {
	if err := b.network(ctx); err != nil {
		return err
	}
	for _, order := range []swarm.UpdateOrder{swarm.UpdateOrderStopFirst, swarm.UpdateOrderStartFirst} {
		if err := b.createMonitored(ctx, "roll", 10, order, monitor); err != nil {
			return err
		}
		if err := b.await(ctx, "roll", b.image("v1"), 10); err != nil {
			return err
		}
		var walls []time.Duration
		cpu := b.cpu()
		for i := range b.serviceRounds(4) {
			to := b.image([]string{"v2", "v1"}[i%2])
			begun := time.Now()
			if err := b.change(ctx, "roll", func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = to }); err != nil {
				return err
			}
			if err := b.await(ctx, "roll", to, 10); err != nil {
				return err
			}
			walls = append(walls, time.Since(begun))
		}
		if monitor == noMonitor {
			b.report("update of 10, 2 at a time, "+string(order), walls, b.cpu()-cpu)
		} else { // It has no target: most of it is the wait that the user has asked for.
			row(fmt.Sprintf("update of 10, monitor %v, %s", monitor, order), walls, b.cpu()-cpu)
		}
		if err := b.remove(ctx, "roll"); err != nil {
			return err
		}
	}
	return nil
}

// failover comes last of the steps that share a cluster, because its node stays dead.
func (b *bench) failover(ctx context.Context) error {
	took, cpu, err := b.loseLastNode(ctx, 0)
	if err == nil {
		row("failover of 2 of 6 tasks", []time.Duration{took}, cpu)
	}
	return err
}

// loseLastNode starts the service "safe", kills the last node after a rest, and waits until that node's tasks run on the others.
func (b *bench) loseLastNode(ctx context.Context, rest time.Duration) (took, cpu time.Duration, err error) {
	const tasks = 6
	if err := b.network(ctx); err != nil {
		return 0, 0, err
	}
	if err := b.create(ctx, "safe", tasks, swarm.UpdateOrderStopFirst); err != nil {
		return 0, 0, err
	}
	if err := b.await(ctx, "safe", b.image("v1"), tasks); err != nil {
		return 0, 0, err
	}
	last := len(b.Nodes) - 1
	info, err := b.apis[last].Info(ctx, client.InfoOptions{})
	if err != nil {
		return 0, 0, err
	}
	moved := func() error { return b.runElsewhere(ctx, "safe", tasks, info.Info.Swarm.NodeID) }
	if moved() == nil {
		return 0, 0, fmt.Errorf("%s got no task, so there is no failover to measure", b.Nodes[last].Name)
	}
	time.Sleep(rest)
	before := b.cpu()
	if err := b.Kill(b.Nodes[last]); err != nil {
		return 0, 0, err
	}
	killed := time.Now()
	err = b.until(ctx, moved)
	return time.Since(killed), b.cpu() - before, err
}

// runElsewhere returns an error unless so many tasks of a service run on other nodes than the given one.
func (b *bench) runElsewhere(ctx context.Context, service string, want int, nodeID string) error {
	res, err := b.apis[0].TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", service)})
	if err != nil {
		return err
	}
	running := 0
	for _, t := range res.Items {
		if t.NodeID != nodeID && t.Status.State == swarm.TaskStateRunning && t.DesiredState == swarm.TaskStateRunning {
			running++
		}
	}
	if running != want {
		return fmt.Errorf("%d of %d tasks run elsewhere", running, want)
	}
	return nil
}
