package volumeserver

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// cluster has the nodes a and b. One task runs on the volume "db" of a, and each node has a volume "spare".
type cluster struct {
	*Server
	t     *testing.T
	nodes map[string]*node
}

var (
	writer   = api.TaskID("app", 1, "", 1)
	useSpare = volume.Request{Name: "db", Spare: "spare", Node: "a", Force: true}
)

func inCluster(t *testing.T, name string, test func(*testing.T, *cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, newCluster(t)) })
	})
}

func newCluster(t *testing.T) *cluster {
	state, _ := storetest.New()
	env := feature.Env{Store: state, Linearize: context.Context.Err, Log: slog.New(slog.DiscardHandler)}
	c := &cluster{Server: New(env), t: t, nodes: map[string]*node{}}
	c.Node = func(n *store.Node) (volumepb.NodeVolumesClient, func(), error) { return c.nodes[n.Id], func() {}, nil }
	c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
	}}})
	for _, id := range []string{"a", "b"} {
		c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
			Id: id, Hostname: id, Role: api.RoleWorker, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"},
		}}})
		c.nodes[id] = &node{server: c.Server, id: id, disk: map[string]*volumepb.Found{}}
		c.create(id, "spare")
	}
	c.create("a", "db")

	var spec swarm.ServiceSpec
	spec.Name = "app"
	spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(1))}
	spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "i", Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "db", Target: "/db"}}}
	text, err := json.Marshal(spec)
	c.must(err)
	c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "app", Name: "app", SpecJson: text}}})
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{
		ServiceId: "app", Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 1}},
	}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{writer}, NodeIds: []string{"a"}}}})
	answer, err := c.Claim(t.Context(), &volumepb.ClaimRequest{NodeId: "a", TaskId: writer, Start: true, Found: []*volumepb.Found{c.nodes["a"].disk["db"]}})
	if err != nil || answer.Wait != "" {
		t.Fatalf("claim: %v, %v", answer, err)
	}
	c.reportWriter(uint32(api.TaskRunning))
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) commit(change *api.Change) { storetest.Commit(c.t, c.env.Store, change) }

func (c *cluster) create(node, name string) {
	c.nodes[node].put(&volumepb.Stamp{Name: name, Id: name + "-" + node, Generation: 1})
	c.must(c.nodes[node].report())
}

func (c *cluster) reportWriter(state uint32) {
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: writer, NodeId: "a", State: state}}})
}

// expect checks the state of "db" on a, and whether its writer was told to stop.
func (c *cluster) expect(state volume.State, stopped bool) {
	c.t.Helper()
	c.must(c.view(func(tx store.ReadTx, catalog *volumes.Catalog) {
		gotState := catalog.State(catalog.On("db", "a"))
		gotStopped := tx.Task(writer).Desired > api.TaskRunning
		if gotState != state || gotStopped != stopped {
			c.t.Errorf("the volume is %s and its writer stopped: %v, want %s and %v", gotState, gotStopped, state, stopped)
		}
	}))
}

// finishSwitch checks that node a knows of a switch that waits for the writer, and ends the writer.
func (c *cluster) finishSwitch() {
	c.t.Helper()
	a := c.nodes["a"]
	c.expect(volume.Switching, true)
	if !a.order.GetTooEarly() {
		c.t.Fatalf("while the writer runs, the node has the order %v", a.order)
	}
	c.reportWriter(uint32(api.TaskShutdown))
	c.must(a.report())
	synctest.Wait()
	c.expect(volume.Ready, true)
	if a.disk["spare"] != nil {
		c.t.Error("the spare was not switched in")
	}
}

type node struct {
	volumepb.NodeVolumesClient
	server *Server
	id     string
	disk   map[string]*volumepb.Found
	order  *volumepb.Switch // the last that it got
	// onRefresh, if it is set, may fail a call.
	onRefresh func(*volumepb.RefreshRequest) error
}

func (n *node) put(s *volumepb.Stamp) {
	n.disk[s.Name] = &volumepb.Found{Name: s.Name, Kind: string(volume.Named), Id: s.Id, Generation: s.Generation, Size: -1}
}

func (n *node) report(removed ...*volumepb.Stamp) error {
	answer, err := n.server.Report(context.Background(), &volumepb.ReportRequest{NodeId: n.id, Found: slices.Collect(maps.Values(n.disk)), Removed: removed})
	for _, order := range answer.GetSwitches() {
		n.order = order
		if !order.TooEarly {
			n.put(&volumepb.Stamp{Name: order.Aside, Id: "aside", Generation: 1})
			n.put(order.Stamp)
			delete(n.disk, order.Spare)
			return n.report()
		}
	}
	return err
}

func (n *node) Refresh(ctx context.Context, r *volumepb.RefreshRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	if n.onRefresh != nil {
		if err := n.onRefresh(r); err != nil {
			return nil, api.ToGRPC(err)
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return &volumepb.Done{}, n.report()
}

func (n *node) Remove(_ context.Context, r *volumepb.RemoveRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	gone := n.disk[r.Name]
	delete(n.disk, r.Name)
	return &volumepb.Done{}, n.report(&volumepb.Stamp{Name: gone.Name, Id: gone.Id, Generation: gone.Generation})
}

func TestRefusedRequestsStopNothing(t *testing.T) {
	inCluster(t, "routes", func(t *testing.T, c *cluster) {
		c.nodes["a"].onRefresh = func(r *volumepb.RefreshRequest) error {
			if r.Check != nil {
				return errkind.Precondition("a standalone container has it")
			}
			return nil
		}
		for name, test := range map[string]struct {
			verb    verb
			request volume.Request
			isKind  func(error) bool
		}{
			"no name":                 {c.place, volume.Request{}, errdefs.IsInvalidArgument},
			"a name that is too long": {c.Remove, volume.Request{Name: strings.Repeat("x", maxName+1)}, errdefs.IsInvalidArgument},
			"an unknown node":         {c.adopt, volume.Request{Name: "db", Node: "z"}, errdefs.IsNotFound},
			"a node without the data": {c.adopt, volume.Request{Name: "db", Node: "b", Force: true}, errdefs.IsNotFound},
			"an unknown spare":        {c.adopt, volume.Request{Name: "db", Spare: "other", Node: "a", Force: true}, errdefs.IsNotFound},
			"reset under a writer":    {c.reset, volume.Request{Name: "db"}, errdefs.IsConflict},
			"the node cannot switch":  {c.adopt, useSpare, errdefs.IsFailedPrecondition},
		} {
			if _, err := c.handle(test.verb)(t.Context(), feature.Request{}, test.request); !test.isKind(err) {
				t.Errorf("%s: got %v", name, err)
			}
			c.expect(volume.Ready, false)
		}
	})
	inCluster(t, "reports", func(t *testing.T, c *cluster) {
		named := &volumepb.Found{Name: "x", Kind: string(volume.Named)}
		for _, found := range [][]*volumepb.Found{{named, named}, {{Name: "x", Kind: "tape"}}, {{Kind: named.Kind}}} {
			if _, err := c.Report(t.Context(), &volumepb.ReportRequest{NodeId: "a", Found: found}); !errdefs.IsInvalidArgument(err) {
				t.Errorf("%v: got %v", found, err)
			}
			c.expect(volume.Ready, false)
		}
	})
}

func TestListAfterRemove(t *testing.T) {
	inCluster(t, "one of two copies", func(t *testing.T, c *cluster) {
		_, err := c.Remove(t.Context(), volume.Request{Name: "spare", Node: "a"})
		c.must(err)
		for query, want := range map[string]string{"": "db@a spare@b", "node=b": "spare@b", "name=db&measure=1": "db@a", "stack=other": ""} {
			values, err := url.ParseQuery(query)
			c.must(err)
			list, err := c.list(t.Context(), feature.Request{Query: values})
			c.must(err)
			var got []string
			for _, v := range list {
				for _, cp := range v.Copies {
					got = append(got, v.Name+"@"+cp.Node)
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%q: got %q, want %q", query, got, want)
			}
		}
	})
}

func TestSwitchOutlivesItsCaller(t *testing.T) {
	inCluster(t, "and a lost notification", func(t *testing.T, c *cluster) {
		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		c.nodes["a"].onRefresh = func(r *volumepb.RefreshRequest) error {
			isNotification := r.Name == "" && r.Check == nil
			if isNotification && ctx.Err() == nil {
				giveUp()
				return errkind.Unavailable("connection reset")
			}
			return nil
		}
		if _, err := c.Adopt(ctx, useSpare); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v, want the caller's cancellation", err)
		}
		for _, name := range []string{"db", "spare"} {
			if _, err := c.Remove(t.Context(), volume.Request{Name: name, Node: "a", Force: true}); !errdefs.IsConflict(err) {
				t.Errorf("remove %s during the switch: got %v, want a conflict", name, err)
			}
		}
		c.finishSwitch()
	})
}

func TestReplaceTouchesOnlyTheCopyOfTheNodeThatAsks(t *testing.T) {
	inCluster(t, "its own", func(t *testing.T, c *cluster) {
		var answer *volumepb.Replaced
		var err error
		go func() {
			answer, err = c.Replace(t.Context(), &volumepb.ReplaceRequest{NodeId: "a", Name: "db", Spare: "spare"})
		}()
		synctest.Wait()
		c.finishSwitch()
		if err != nil || c.nodes["a"].disk[answer.GetAside()] == nil {
			t.Errorf("got %v, %v, want the name of the former data", answer, err)
		}
	})
	for name, hasNamesake := range map[string]bool{"a node without a copy": false, "a node with a namesake": true} {
		inCluster(t, name, func(t *testing.T, c *cluster) {
			if hasNamesake {
				c.create("b", "db")
			}
			_, err := c.Replace(t.Context(), &volumepb.ReplaceRequest{NodeId: "b", Name: "db", Spare: "spare"})
			c.must(err)
			c.expect(volume.Ready, false)
		})
	}
}
