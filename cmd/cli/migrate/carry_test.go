package migrate

import (
	"context"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// fakeDaemon lists fixed containers whatever the filter, and records the volumes that are deleted.
type fakeDaemon struct {
	client.APIClient
	containers []container.Summary
	deleted    []string
}

func (d *fakeDaemon) ContainerList(context.Context, client.ContainerListOptions) (client.ContainerListResult, error) {
	return client.ContainerListResult{Items: slices.Clone(d.containers)}, nil
}

func (d *fakeDaemon) ContainerRemove(context.Context, string, client.ContainerRemoveOptions) (client.ContainerRemoveResult, error) {
	return client.ContainerRemoveResult{}, nil
}

func (d *fakeDaemon) ImageRemove(context.Context, string, client.ImageRemoveOptions) (client.ImageRemoveResult, error) {
	return client.ImageRemoveResult{}, nil
}

func (d *fakeDaemon) VolumeRemove(_ context.Context, name string, _ client.VolumeRemoveOptions) (client.VolumeRemoveResult, error) {
	d.deleted = append(d.deleted, name)
	return client.VolumeRemoveResult{}, nil
}

func helperOf(volume string) []container.Summary {
	return []container.Summary{{Labels: map[string]string{labelHelper: volume}}}
}

func TestWhatCarryRefuses(t *testing.T) {
	user := func(id, service string, writes bool) []container.Summary {
		labels := map[string]string{"com.docker.swarm.service.id": service}
		return []container.Summary{{ID: id, Labels: labels, Mounts: []container.MountPoint{{Name: "pg", RW: writes}}}}
	}
	services := []swarm.Service{
		{ID: "db", Spec: swarm.ServiceSpec{Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{}}}},
		{ID: "agent", Spec: swarm.ServiceSpec{Mode: swarm.ServiceMode{Global: &swarm.GlobalService{}}}},
	}
	for name, c := range map[string]struct {
		onSource, inCluster []container.Summary
		taken               []string
		refused             bool
	}{
		"a volume that nothing uses":          {},
		"the cluster has that volume":         {taken: []string{"shop_pg"}, refused: true},
		"the cluster has an unfinished copy":  {taken: []string{"shop_pg"}, inCluster: helperOf("shop_pg")},
		"only another copy is unfinished":     {taken: []string{"shop_pg"}, inCluster: helperOf("shop_files"), refused: true},
		"a service of the stack writes":       {onSource: user("task", "db", true)},
		"a container of the project writes":   {onSource: user("own", "", true)},
		"a global service cannot be stopped":  {onSource: user("task", "agent", true), refused: true},
		"a container of another stack writes": {onSource: user("other", "", true), refused: true},
		"a container of another stack reads":  {onSource: user("other", "", false)},
	} {
		pg := &volume{from: "pg", to: "shop_pg", host: &host{APIClient: &fakeDaemon{containers: c.onSource}}}
		shop := &stack{services: services, containers: []string{"own"}, volumes: []*volume{pg}}
		carrier := &carrier{to: &host{APIClient: &fakeDaemon{containers: c.inCluster}}, stacks: []*stack{shop}}
		if err := carrier.check(t.Context(), c.taken); (err != nil) != c.refused {
			t.Errorf("%s: error %v, want one: %v", name, err, c.refused)
		}
	}
}

func TestCleaningUpDeletesNoVolumeOfTheSource(t *testing.T) {
	source := &fakeDaemon{containers: helperOf("pg")}
	cluster := &fakeDaemon{containers: helperOf("shop_pg")}
	c := &carrier{src: &inventory{hosts: []*host{{APIClient: source}}}, to: &host{APIClient: cluster}}
	if err := c.removeAllHelpers(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(source.deleted) > 0 || !slices.Equal(cluster.deleted, []string{"shop_pg"}) {
		t.Errorf("deleted %q on the source and %q in the cluster, want only the cluster's unfinished copy", source.deleted, cluster.deleted)
	}
}
