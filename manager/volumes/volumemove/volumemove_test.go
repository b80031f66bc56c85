package volumemove

import (
	"context"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// original is the content of the volumes that move. The managers add the anonymous one to the request.
var original = map[string]string{"db": "rows", "anonymous": "uploads"}

// world is the managers and the nodes "source" and "target", which serve the real streams from volumes in memory.
type world struct {
	api.ControlClient
	t *testing.T
	// step is called with the name of each step, which fails with its error.
	step func(name string) error

	mu      sync.Mutex
	disks   map[string]map[string]string
	tasksOn string
}

// change does a step, and checks that the tasks would find all their data if everything stopped there.
func (w *world) change(step string, do func()) error {
	if err := w.step(step); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
	if has := w.disks[w.tasksOn]; !maps.Equal(has, original) {
		w.t.Errorf("after %q the tasks start on the %s, which has %v", step, w.tasksOn, has)
	}
	return nil
}

func (w *world) MoveVolumes(ctx context.Context, r *api.VolumeMoveRequest, _ ...grpc.CallOption) (*api.VolumeMovePlan, error) {
	plan := &api.VolumeMovePlan{FromNode: "source", ToNode: "target", Anonymous: []string{"anonymous"}}
	if !r.Apply {
		return plan, w.step("plan")
	}
	if err := w.change("commit", func() { w.tasksOn = r.To }); err != nil {
		return nil, err
	}
	if err := w.step("answer"); err != nil {
		return nil, err
	}
	return plan, ctx.Err()
}

func (w *world) dial(id, _ string) (*grpc.ClientConn, error) {
	if err := w.step("dial " + id); err != nil {
		return nil, err
	}
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer()
	api.RegisterAgentServer(server, &agent.Server{Volumes: node{w, id}})
	go func() { _ = server.Serve(listener) }() // It ends with Stop.
	w.t.Cleanup(server.Stop)
	connect := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	return grpc.NewClient("passthrough:///"+id, grpc.WithContextDialer(connect), grpc.WithTransportCredentials(insecure.NewCredentials()))
}

type node struct {
	*world
	id string
}

func (n node) SendVolume(ctx context.Context, name string, send func(map[string]string, func(io.Writer) error) (bool, error)) error {
	if err := n.step("open " + name); err != nil {
		return err
	}
	remove, err := send(nil, func(w io.Writer) error {
		if _, err := io.WriteString(w, original[name][:2]); err != nil {
			return err
		}
		if err := n.step("read " + name); err != nil {
			return err
		}
		_, err := io.WriteString(w, original[name][2:])
		return err
	})
	if err != nil || !remove {
		return err
	}
	return n.RemoveVolume(ctx, name)
}

func (n node) ReceiveVolume(_ context.Context, name string, _ map[string]string, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	return n.change("store "+name, func() { n.disks[n.id][name] = string(data) })
}

func (n node) RemoveVolume(_ context.Context, name string) error {
	return n.change("remove "+name+" from "+n.id, func() { delete(n.disks[n.id], name) })
}

func TestInterruptedMoveKeepsTheData(t *testing.T) {
	type outcome struct {
		tasksOn        string
		source, target []string
		succeeds       bool
	}
	var (
		both      = []string{"anonymous", "db"}
		unchanged = outcome{tasksOn: "source", source: both}
		moved     = outcome{tasksOn: "target", target: both, succeeds: true}
		broken    = errkind.Unavailable("broken")
		refused   = errkind.Conflict("refused")
		cancelled = context.Canceled // The caller gives up, and the step itself succeeds.
	)
	for _, test := range []struct {
		step  string
		fault error
		want  outcome
	}{
		{"no step", broken, moved},
		{"plan", refused, unchanged},
		{"dial source", broken, unchanged},
		{"dial target", broken, unchanged},
		{"open db", refused, unchanged},
		{"read db", broken, unchanged},
		{"store db", broken, unchanged},
		{"open anonymous", refused, unchanged},
		{"read anonymous", broken, unchanged},
		{"store anonymous", broken, unchanged},
		{"commit", refused, unchanged},
		// These two look alike to the mover, so it must keep both copies.
		{"commit", broken, outcome{tasksOn: "source", source: both, target: both}},
		{"answer", broken, outcome{tasksOn: "target", source: both, target: both}},
		{"remove db from source", broken, outcome{tasksOn: "target", source: both, target: both}},
		{"remove anonymous from source", broken, outcome{tasksOn: "target", source: []string{"anonymous"}, target: both}},

		{"plan", cancelled, unchanged},
		{"read db", cancelled, unchanged},
		{"store db", cancelled, unchanged},
		{"read anonymous", cancelled, unchanged},
		{"store anonymous", cancelled, moved},
		{"commit", cancelled, moved},
		{"remove db from source", cancelled, moved},
	} {
		t.Run(test.step+" "+test.fault.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				w := &world{t: t, tasksOn: "source", disks: map[string]map[string]string{"source": maps.Clone(original), "target": {}}}
				w.step = func(name string) error {
					if name != test.step {
						return nil
					}
					if test.fault == cancelled {
						cancel()
						return nil
					}
					return test.fault
				}
				_, err := Manager{Control: w, DialNode: w.dial}.Move(ctx, endpoint.VolumeMove{Volumes: []string{"db"}, To: "target"})
				synctest.Wait()
				if (err == nil) != test.want.succeeds || w.tasksOn != test.want.tasksOn {
					t.Errorf("the tasks are on the %s after error %v, want %+v", w.tasksOn, err, test.want)
				}
				for id, want := range map[string][]string{"source": test.want.source, "target": test.want.target} {
					if got := slices.Sorted(maps.Keys(w.disks[id])); !slices.Equal(got, want) {
						t.Errorf("the %s has %q, want %q", id, got, want)
					}
				}
			})
		})
	}
}
