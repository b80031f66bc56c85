package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/manager/api/route"
)

// siteTime is the patience with a cluster that has far more nodes than the machine has processors.
const siteTime = 4 * time.Minute

// siteSpec has test/bench/page behind a route, as the service "page".
func (b *bench) siteSpec(replicas uint64) swarm.ServiceSpec {
	return swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "page", Labels: map[string]string{route.Label: siteHost + ":8080", route.Label + ".https": route.HTTPSOptional}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: b.repo + "/page:v1"}, Networks: []swarm.NetworkAttachmentConfig{{Target: "bench"}}},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
		UpdateConfig: &swarm.UpdateConfig{Parallelism: 2, Order: swarm.UpdateOrderStartFirst, Monitor: time.Millisecond},
	}
}

// createSite returns when all tasks of the site run.
func (b *bench) createSite(ctx context.Context, replicas uint64, edit func(*swarm.ServiceSpec)) error {
	if err := b.network(ctx); err != nil {
		return err
	}
	spec := b.siteSpec(replicas)
	edit(&spec)
	if _, err := b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: spec}); err != nil {
		return err
	}
	return b.awaitSite(ctx, replicas)
}

func (b *bench) hostname(n *dev.Node) string { return b.Name + "-" + n.Name }

// until polls less often in a large cluster, and bears with elections.
func (b *bench) until(ctx context.Context, done func() error) error {
	for limit := time.Now().Add(siteTime); ; time.Sleep(max(pollStep, time.Duration(len(b.Nodes))*10*time.Millisecond)) {
		if err := done(); err == nil || ctx.Err() != nil || time.Now().After(limit) {
			return err
		}
	}
}

func (b *bench) siteIs(ctx context.Context, want func(swarm.Service) bool) error {
	list, err := b.apis[0].ServiceList(ctx, client.ServiceListOptions{Status: true, Filters: client.Filters{}.Add("name", "page")})
	if err == nil && !want(list.Items[0]) {
		err = fmt.Errorf("the service has %+v and %+v", list.Items[0].ServiceStatus, list.Items[0].UpdateStatus)
	}
	return err
}

func (b *bench) awaitSite(ctx context.Context, n uint64) error {
	return b.until(ctx, func() error {
		return b.siteIs(ctx, func(s swarm.Service) bool { return s.ServiceStatus.RunningTasks == n })
	})
}

func (b *bench) scaleSite(ctx context.Context, replicas uint64) error {
	if err := b.change(ctx, "page", func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &replicas }); err != nil {
		return err
	}
	return b.awaitSite(ctx, replicas)
}

// rollSite replaces all tasks.
func (b *bench) rollSite(ctx context.Context) error {
	began := time.Now()
	if err := b.change(ctx, "page", func(s *swarm.ServiceSpec) { s.TaskTemplate.ForceUpdate++ }); err != nil {
		return err
	}
	var u *swarm.UpdateStatus
	ended := func(s swarm.Service) bool {
		u = s.UpdateStatus
		return u != nil && (u.State == swarm.UpdateStatePaused || u.CompletedAt != nil && u.CompletedAt.After(began))
	}
	err := b.until(ctx, func() error { return b.siteIs(ctx, ended) })
	if err == nil && u.State == swarm.UpdateStatePaused {
		return errors.New(u.Message)
	}
	return err
}
