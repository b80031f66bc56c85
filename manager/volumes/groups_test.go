package volumes_test

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// runReplica starts a slot of the service web on a node.
func (b blog) runReplica(slot uint64, node string, data ...*volumepb.Found) {
	b.Helper()
	task := b.assignSlot("web", slot, node)
	if wait := b.claim(task, data...).Wait; wait != "" {
		b.Fatal(wait)
	}
	b.reach(task, api.TaskRunning)
}

func (b blog) scale(spec *swarm.ServiceSpec, replicas uint64) {
	spec.Mode.Replicated.Replicas = &replicas
	b.put(spec)
}

func TestScaledReplicasShareAFolder(t *testing.T) {
	hostPort := swarm.PortConfig{PublishMode: swarm.PortConfigPublishModeHost, PublishedPort: 80, TargetPort: 80}
	split := func(unwritten bool) func(blog) {
		return func(b blog) {
			web := blogService("web", confFolder)
			web.Labels[store.LabelVolumeHome] = "on"
			b.scale(web, 3)
			b.runReplica(1, "a", confFound("x", unwritten))
			b.runReplica(2, "b", confFound("y", unwritten))

			delete(web.Labels, store.LabelVolumeHome)
			b.put(web)
		}
	}

	mountedAt := func(target string) func(*swarm.ServiceSpec) {
		return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Mounts[0].Target = target }
	}

	for _, test := range []struct {
		name      string
		edit      func(*swarm.ServiceSpec)
		history   func(blog) // nil: the first replica has written to the folder on a
		isOutside bool
		wantGroup bool
		wantFirst bool   // The first replica is awaited.
		wantNode  string // to which its data sends the second replica
	}{
		{name: "written", wantGroup: true, wantNode: "a"},
		{name: "unwritten", history: func(b blog) { b.runReplica(1, "a", confFound("x", true)) }, wantGroup: true},
		{name: "never started", history: func(blog) {}, wantGroup: true},
		{name: "split", history: split(false), wantNode: "b"},
		{name: "spread and unwritten", history: split(true), wantNode: "b"},
		{name: "on a network file system", history: func(b blog) { b.runReplica(1, "a") }},
		{name: "outside the project", isOutside: true, wantGroup: true, wantNode: "a"},
		{name: "outside, never started", isOutside: true, history: func(blog) {}, wantFirst: true},
		{name: "outside, split", isOutside: true, history: split(false), wantNode: "b"},
		{name: "outside, on a network file system", isOutside: true, history: func(b blog) { b.runReplica(1, "a") }},
		{name: "outside, exported by a", isOutside: true, history: func(b blog) {
			b.runReplica(1, "a", confFound("x", false))
			b.runReplica(2, "b")
		}},
		{name: "outside, given up on a lost node", isOutside: true, wantGroup: true, wantNode: "a", history: func(b blog) {
			b.runReplica(2, "b", confFound("y", false))
			b.play("down b")
			b.change(func(k *volumes.Catalog) error { return k.Forget(k.On(confFolder.Source, "b"), true) })
			b.runReplica(1, "a", confFound("x", false))
		}},
		{name: "outside, of another service", isOutside: true, wantGroup: true, wantNode: "a", history: func(b blog) {
			b.put(blogService("worker", confFolder))
			b.run("worker", "a", confFound("x", false))
		}},
		{name: "outside, logs", isOutside: true, edit: mountedAt("/app/logs")},
		{name: "outside, a cache", isOutside: true, edit: mountedAt("/var/cache/nginx")},
		{name: "outside, logs that were never written", isOutside: true, edit: mountedAt("/app/logs"), history: func(blog) {}},
		{name: "outside, a path for each replica", isOutside: true, history: func(blog) {}, edit: func(s *swarm.ServiceSpec) {
			s.TaskTemplate.ContainerSpec.Mounts[0].Source += "{{.Task.Slot}}"
		}},
		{name: "outside, a member set", isOutside: true, edit: func(s *swarm.ServiceSpec) { s.Labels[memberset.Label] = "set" }},
		{name: "outside, home on", isOutside: true, edit: func(s *swarm.ServiceSpec) { s.Labels[store.LabelVolumeHome] = "on" }},
		{name: "home off", edit: func(s *swarm.ServiceSpec) { s.Labels[store.LabelVolumeHome] = "off" }},
		{name: "home on", edit: func(s *swarm.ServiceSpec) { s.Labels[store.LabelVolumeHome] = "on" }},
		{name: "Docker's reader", edit: func(s *swarm.ServiceSpec) { delete(s.Labels, project.LabelReader) }},
		{name: "one for each node", edit: func(s *swarm.ServiceSpec) { s.TaskTemplate.Placement = &swarm.Placement{MaxReplicas: 1} }},
		{name: "a host port", edit: func(s *swarm.ServiceSpec) { s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{hostPort}} }},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			web := blogService("web", confFolder)
			if test.edit != nil {
				test.edit(web)
			}
			b.scale(web, 3)
			if test.history != nil {
				test.history(b)
			} else {
				b.runReplica(1, "a", confFound("x", false))
			}
			if !test.isOutside {
				b.commit(volumes.RecordFolder("blog", confFolder.Source))
			}

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				svc := tx.Service("web")
				if got := k.GroupOf(svc).Exists(); got != test.wantGroup {
					t.Errorf("is a group: %v, want %v", got, test.wantGroup)
				}
				if got := k.AwaitsFirstReplica(svc); got != test.wantFirst {
					t.Errorf("awaits its first replica: %v, want %v", got, test.wantFirst)
				}
				at := k.Place(&store.Task{ServiceID: "web", Slot: 2, Revision: svc.Revision})
				if at.Node != test.wantNode || at.Wait != "" {
					t.Errorf("the second replica goes to %+v, want node %q", at, test.wantNode)
				}
			})
		})
	}
}

func TestScaledReplicasLeaveAnUnwrittenFolderTogether(t *testing.T) {
	for _, test := range []struct {
		name                string
		replicasWhenLeaving uint64
	}{
		{name: "all replicas leave", replicasWhenLeaving: 2},
		{name: "one was scaled away", replicasWhenLeaving: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			b.commit(volumes.RecordFolder("blog", confFolder.Source))
			web := blogService("web", confFolder)
			b.scale(web, 2)
			b.runReplica(1, "a", confFound("x", true))
			b.runReplica(2, "a", confFound("x", true))

			b.scale(web, test.replicasWhenLeaving)
			b.runReplica(1, "b", confFound("y", true))
			b.scale(web, 2)

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				if data := k.Data(confFolder.Source); len(data) != 1 || data[0].Node != "b" {
					t.Errorf("the folder has %d copies, want only that on b", len(data))
				}
				if !k.GroupMayLeave(tx.Service("web")) {
					t.Error("the replicas are no group that may leave again")
				}
			})
		})
	}
}
