package standbys

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// cluster is a store with the workers a, b and c, and the service db.
type cluster struct {
	*testing.T
	store *store.Store
	now   time.Time
	spec  swarm.ServiceSpec
	disks map[string][]*volumepb.Found // by node
}

func newCluster(t *testing.T, mounts ...string) *cluster {
	s, log := storetest.New()
	c := &cluster{T: t, store: s, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), disks: map[string][]*volumepb.Found{}}
	log.SetClock(func() time.Time { return c.now })
	c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
	}}})
	for _, node := range []string{"a", "b", "c"} {
		c.putNode(node, api.RoleWorker, api.FeatureLevel)
	}
	c.spec.Name = "db"
	c.spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(2))}
	c.spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "i"}
	c.spec.Labels = map[string]string{project.LabelReader: project.ReaderCompose}
	for i, source := range mounts {
		m := mount.Mount{Type: mount.TypeVolume, Source: source, Target: fmt.Sprint("/", i)}
		c.spec.TaskTemplate.ContainerSpec.Mounts = append(c.spec.TaskTemplate.ContainerSpec.Mounts, m)
	}
	c.spec.Labels[volume.LabelStandby+"."+mounts[0]+".every"] = "10s"
	c.putService()
	return c
}

// newProtectedCluster has the volumes data and log on a, and their standby copy on b.
func newProtectedCluster(t *testing.T) *cluster {
	c := newCluster(t, "data", "log")
	c.runTask(1, "a", "data", "log")
	c.copyTo("b")
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) commit(changes ...*api.Change) {
	c.Helper()
	if len(changes) > 0 {
		storetest.Commit(c, c.store, changes...)
	}
}

func (c *cluster) putNode(id, role string, level uint32) {
	c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
		Id: id, Hostname: id, Role: role, Availability: "active", FeatureLevel: level, Status: &api.NodeStatus{State: "ready"},
	}}})
}

func (c *cluster) mark(node, state string) {
	c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: node, State: state}}})
}

func (c *cluster) putService() {
	text, err := json.Marshal(c.spec)
	c.must(err)
	record := &api.ServiceRecord{Id: "db", Name: "db", SpecJson: text}
	c.store.View(func(tx store.ReadTx) {
		if old := tx.Service("db"); old != nil {
			record.Meta = old.Meta
		}
	})
	c.commit(&api.Change{Kind: &api.Change_PutService{PutService: record}})
}

func (c *cluster) removeService() {
	c.commit(&api.Change{Kind: &api.Change_DeleteService{DeleteService: "db"}})
}

// change commits what a function does to the set of a volume.
func (c *cluster) change(name string, change func(*volumeSet, primary)) {
	c.Helper()
	var changes []*api.Change
	c.must(c.store.View(func(tx store.ReadTx) {
		set := indexSlots(tx).setOf(name)
		source, _ := set.primary()
		change(set, source)
		changes = set.changes()
	}))
	c.commit(changes...)
}

func (c *cluster) tidy() {
	for _, name := range []string{"data", "log"} {
		var leaseChanges []*api.Change
		c.change(name, func(set *volumeSet, _ primary) { leaseChanges = set.tidy(c.now) })
		c.commit(leaseChanges...)
	}
}

// put adds a volume to the disk of a node, in the place of one with its name, and has the node report.
func (c *cluster) put(node, name, id string, generation uint64) {
	found := &volumepb.Found{Name: name, Kind: string(volume.Named), Id: id, Generation: generation, Size: -1}
	if name == anonymous {
		found.Kind = string(volume.Unnamed)
	}
	c.takeAway(node, name)
	c.disks[node] = append(c.disks[node], found)
	c.report(node)
}

func (c *cluster) takeAway(node, name string) {
	var rest []*volumepb.Found
	for _, f := range c.disks[node] {
		if f.Name != name {
			rest = append(rest, f)
		}
	}
	c.disks[node] = rest
}

func (c *cluster) report(node string, removed ...*volumepb.Stamp) {
	for done := false; !done; {
		c.change("data", func(set *volumeSet, _ primary) {
			_, done = set.catalog.Report(&volumepb.ReportRequest{NodeId: node, Found: c.disks[node], Removed: removed})
		})
	}
}

var anonymous = volume.UnnamedName("db", 1, "/var/lib/db")

// runTask has a slot start on new volumes, and end.
func (c *cluster) runTask(slot uint64, node string, names ...string) {
	for _, name := range names {
		c.put(node, name, name, 1)
	}
	task := api.TaskID("db", slot, "", 1)
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: "db", Revision: 1, Items: []*api.TaskCreate_Item{{Slot: slot, Generation: 1}}}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{node}}}})
	c.change("data", func(set *volumeSet, _ primary) {
		own := c.disks[node][len(c.disks[node])-len(names):]
		if wait := set.catalog.Claim(&volumepb.ClaimRequest{NodeId: node, TaskId: task, Start: true, Found: own}).Wait; wait != "" {
			c.Fatal(wait)
		}
	})
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: node, State: uint32(api.TaskFailed)}}})
}

// copyTo records a whole round to a node.
func (c *cluster) copyTo(node string) {
	c.change("data", func(set *volumeSet, source primary) {
		c.must(set.beginRound(source, set.tx.Node(node)))
		for _, cp := range source {
			set.records[cp.Name].snapshot = snapshot{Node: node, Time: c.now}
		}
	})
}

// lease turns automatic failover on, and has node a confirm its leases.
func (c *cluster) lease(duration string) {
	c.spec.Labels[volume.LabelStandby+".data.failover"] = duration
	c.putService()
	c.tidy()
	server := leases.New(feature.Env{Store: c.store, Linearize: func(context.Context) error { return nil }})
	given, err := server.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a"})
	c.must(err)
	_, err = server.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a", Leases: given.Leases})
	c.must(err)
}

// failOverTo records a failover and its promotion, and has the new node report.
func (c *cluster) failOverTo(node string) {
	c.change("data", func(set *volumeSet, source primary) {
		sealed := &volumepb.Round{Time: c.now.UnixNano(), Volumes: make([]*volumepb.Stamp, len(source))}
		for i, cp := range source {
			sealed.Volumes[i] = wireStamp(cp.Name, cp.Stamp)
		}
		_, err := set.commitFailover(failoverPlan{source: source, covered: source, standbyID: node}, source, sealed, c.now)
		c.must(err)
		for name, r := range set.records {
			c.takeAway(node, name)
			c.disks[node] = append(c.disks[node], &volumepb.Found{Name: name, Kind: string(volume.Named), Id: name, Generation: r.Handover.Stamp.Generation})
			r.Handover = nil
			r.forgetHolder(node)
		}
	})
	c.report(node)
	c.tidy()
}

func (c *cluster) decide(decision func(*volumes.Catalog) error) {
	c.Helper()
	c.change("data", func(set *volumeSet, _ primary) { c.must(decision(set.catalog)) })
}

func (c *cluster) status(name string) (found Status) {
	c.store.View(func(tx store.ReadTx) {
		for _, s := range Statuses(tx, c.now) {
			if s.Volume == name {
				found = s
			}
		}
	})
	return found
}
