package csi

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes/disks"
)

// cluster has a driver on the nodes a and b, whose detach is no fence. The volume v is published on a, for a task that runs there.
// Tests change disk and at, which the next plan stores.
type cluster struct {
	*testing.T
	volumepb.NodeDriversClient
	store  *store.Store
	server *Server
	task   string
	disk   *disks.Disk
	at     *disks.Attachment

	calls        []string // to the leases and the driver
	leaseErr     error
	driverAnswer codes.Code
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, store: storetest.NewCluster(t, nil)}
	c.server = New(c.env(), c)
	c.server.Nodes.Connect = func(*store.Node) (volumepb.NodeDriversClient, func(), error) { return c, func() {}, nil }
	for _, id := range []string{"a", "b"} {
		node := &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"}}
		c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
		c.run("driver-"+id, id)
	}
	c.setFence(volume.FenceLease)
	c.task = c.run("db", "a")
	c.at = &disks.Attachment{Node: "a", PluginNode: "a", State: docker.StatePublished, NeedsDetach: true, Tasks: map[string]bool{c.task: true}}
	c.disk = &disks.Disk{ID: "id", Info: &docker.Info{VolumeID: "disk"}, Attachments: []*disks.Attachment{c.at}}
	c.disk.CreateRequest = docker.CreateRequest{Name: "v", Driver: "d", ClusterVolumeSpec: &docker.ClusterVolumeSpec{}}
	c.must(volume.Complete(&c.disk.CreateRequest))
	return c
}

func (c *cluster) env() feature.Env {
	return feature.Env{Store: c.store, Log: slog.New(slog.DiscardHandler), Linearize: func(context.Context) error { return nil }}
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) commit(changes ...*api.Change) {
	c.Helper()
	storetest.Commit(c, c.store, changes...)
}

// run creates a service with one running task, and returns the task's id.
func (c *cluster) run(service, node string) string {
	spec := swarm.ServiceSpec{Annotations: swarm.Annotations{Name: service}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "i"}}}
	text, err := json.Marshal(spec)
	c.must(err)
	task := api.TaskID(service, 1, "", 1)
	items := []*api.TaskCreate_Item{{Slot: 1, Generation: 1}}
	c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: service, Name: service, SpecJson: text}}})
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: service, Revision: 1, Items: items}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{node}}}})
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: node, State: uint32(api.TaskRunning)}}})
	return task
}

func (c *cluster) setFence(fence volume.Fence) {
	for _, node := range []string{"a", "b"} {
		c.commit(disks.Plugins.Put("d/"+node+"/driver", disks.Plugin{
			Task: api.TaskID("driver-"+node, 1, "", 1), Node: node,
			Controller: &disks.Controller{Attaches: true, Fence: fence}, OnNode: &disks.OnNode{ID: node},
		}))
	}
}

// play runs the steps of a script, which are parted by spaces.
func (c *cluster) play(script string) {
	for step := range strings.FieldsSeq(script) {
		switch step {
		case "down", "unknown":
			c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "a", State: step}}})
		case "removed":
			c.play("down")
			c.commit(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: "a"}})
		case "told-to-stop":
			c.commit(disks.Stop(c.task)...)
		case "ended":
			c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: c.task, NodeId: "a", State: uint32(api.TaskFailed)}}})
		case "leased":
			c.commit(c.leaseChanges()...)
		case "confirmed":
			c.confirmLease()
		case "damaged-lease":
			c.commit(store.Collection[string]("volume-leases").Put("a/"+volume.LocalName(c.disk.ID), "no lease"))
		case "witness-gone":
			c.leaseErr = errors.New("no route to the witness")
		case "cloud":
			c.setFence(volume.FenceDetach)
		case "driver-fails":
			c.driverAnswer = codes.Internal
		case "driver-forgot":
			c.driverAnswer = codes.NotFound
		case "never-published":
			c.at.NeverPublished = true
		case "unattached":
			c.disk.Attachments = nil
		case "uncreated":
			c.disk.Info = nil
		case "deleting":
			c.disk.Deleting = true
		case "drain":
			c.disk.ClusterVolumeSpec.Availability = docker.AvailabilityDrain
		case "too-small":
			c.disk.ClusterVolumeSpec.CapacityRange.RequiredBytes = 1
		case "grown":
			c.disk.Grown = 1
		case "restored":
			var record *api.ClusterRecord
			c.must(c.store.View(func(tx store.ReadTx) { record = proto.CloneOf(tx.Cluster()) }))
			record.Generation++
			c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: record}})
		case "resumed":
			var resume *api.Change
			c.must(c.store.View(func(tx store.ReadTx) { resume = feature.Resume(tx) }))
			c.commit(resume)
		default:
			c.Fatalf("unknown step %q", step)
		}
	}
}

func (c *cluster) leaseChanges() (changes []*api.Change) {
	c.must(c.store.View(func(tx store.ReadTx) { changes = leaseChanges(tx, c.disk, c.at) }))
	return changes
}

func (c *cluster) confirmLease() {
	leader := leases.New(c.env())
	given, err := leader.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a"})
	c.must(err)
	_, err = leader.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a", Leases: given.Leases})
	c.must(err)
}

func (c *cluster) plan() (jobs []feature.Job) {
	c.commit(disks.Disks.Put("v", *c.disk))
	c.must(c.store.View(func(tx store.ReadTx) { jobs = c.server.planDisk(tx, c.disk) }))
	return jobs
}

func (c *cluster) stored() (d disks.Disk) {
	c.must(c.store.View(func(tx store.ReadTx) { d = disks.Disks.Get(tx, "v").Value }))
	return d
}

// End implements Leases.
func (c *cluster) End(context.Context, string, []string) ([]*api.Change, error) {
	c.calls = append(c.calls, "End")
	return nil, c.leaseErr
}

// Call implements volumepb.NodeDriversClient.
func (c *cluster) Call(_ context.Context, r *volumepb.DriverCall, _ ...grpc.CallOption) (*volumepb.DriverReply, error) {
	c.calls = append(c.calls, path.Base(r.Method))
	return &volumepb.DriverReply{Code: uint32(c.driverAnswer)}, nil
}

func TestNextStep(t *testing.T) {
	const (
		pending    = docker.StatePending
		published  = docker.StatePublished
		unmounting = docker.StatePendingNodeUnpublish
		detaching  = docker.StatePendingUnpublish
		fenced     = disks.StateFenced
	)
	for _, test := range []struct {
		state        docker.PublishState
		script, want string
	}{
		{pending, "", "attach a"},
		{pending, "uncreated", "create"},
		{pending, "down", ""},
		{pending, "ended", "release a"},

		{published, "", "lease a"},
		{published, "leased", ""},
		{published, "cloud", ""},
		{published, "leased cloud", "lease a"},
		{published, "leased too-small", "grow"},
		{published, "leased grown", "grow a"},
		{published, "leased drain", "drain a"},
		{published, "leased told-to-stop", ""},
		{published, "ended", "release a"},
		{published, "down", ""},
		{published, "down told-to-stop", "release a"},
		{published, "removed", "release a"},

		{unmounting, "", "unmount a"},
		{unmounting, "unknown", ""},
		{unmounting, "down", "fence a"},
		{unmounting, "removed", "fence a"},
		{detaching, "", "detach a"},
		{detaching, "down", "detach a"},
		{fenced, "", "unmount a"},
		{fenced, "down", ""},
		{fenced, "removed", "forget a"},

		{published, "leased deleting", ""},
		{fenced, "down deleting", "delete"},
		{published, "unattached deleting", "delete"},

		// A restored cluster may be a drill, whose original still uses the volume.
		{unmounting, "down restored", ""},
		{published, "unattached deleting restored", ""},
		{published, "unattached deleting restored resumed", "search"},
	} {
		t.Run(string(test.state)+" "+test.script, func(t *testing.T) {
			c := newCluster(t)
			c.at.State = test.state
			c.play(test.script)
			var kinds []string
			for _, job := range c.plan() {
				kinds = append(kinds, job.Kind)
			}
			if got := strings.Join(kinds, ", "); got != test.want {
				t.Errorf("got the jobs %q, want %q", got, test.want)
			}
		})
	}
}

// Once an attachment is fenced, another node gets the volume. So its node must be unable to write by then.
func TestFence(t *testing.T) {
	const detach = "ControllerUnpublishVolume"
	for _, test := range []struct {
		script string
		calls  []string
		fenced bool
	}{
		{"leased confirmed down", []string{"End", detach}, true},
		{"leased confirmed down driver-forgot", []string{"End", detach}, true},
		{"leased confirmed down driver-fails", []string{"End", detach}, false},
		{"leased confirmed down witness-gone", []string{"End"}, false},
		{"leased confirmed removed witness-gone", []string{"End", detach}, true},

		// A lease that the node has not confirmed stops no writer, so a person must remove the node.
		{"leased down", nil, false},
		{"leased removed", []string{detach}, true},
		{"down never-published", []string{detach}, true},
		{"leased confirmed removed damaged-lease", nil, false},

		// Here the detach itself is the fence, so it must really have happened.
		{"cloud down", []string{detach}, true},
		{"cloud down driver-forgot", []string{detach}, false},
		{"cloud removed driver-forgot", []string{detach}, true},
	} {
		t.Run(test.script, func(t *testing.T) {
			c := newCluster(t)
			c.play(test.script)
			c.at.State = docker.StatePendingNodeUnpublish
			err := c.plan()[0].Run(t.Context())
			isFenced := c.stored().Attachments[0].State == disks.StateFenced
			if isFenced != test.fenced || isFenced != (err == nil) {
				t.Errorf("fenced: %v, with the error %v; want fenced: %v", isFenced, err, test.fenced)
			}
			if !slices.Equal(c.calls, test.calls) {
				t.Errorf("got the calls %q, want %q", c.calls, test.calls)
			}
		})
	}
}

func TestARestoredStateTakesAVolumeFromAllNodes(t *testing.T) {
	c := newCluster(t)
	c.play("unattached deleting restored resumed")
	c.must(c.plan()[0].Run(t.Context()))
	d := c.stored()
	if d.Deleting {
		t.Error("the deletion from before the backup goes on")
	}
	for _, node := range []string{"a", "b"} {
		if a := d.On(node); a == nil || a.State != docker.StatePendingNodeUnpublish || !a.NeedsDetach {
			t.Errorf("node %s has the attachment %+v, want one to unmount and detach", node, a)
		}
	}
}
