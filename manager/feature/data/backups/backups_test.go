package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// TestScripts plays a node that has a volume with hourly backups, and their target. It begins at midnight. A duration passes, KEY=VALUE
// changes the policy, "=" compares the times of the backups, and "?" looks for a text in the volume's problem, or for none.
func TestScripts(t *testing.T) {
	for name, script := range map[string]string{
		"each time once":               "4m = 1m =00:05 2h =00:05,01:00,02:00 ?",
		"another leader":               "61m stop lead 1m =00:05,01:00",
		"missed times get one":         "6m stop 3h lead =00:05,03:06 1h =00:05,03:06,04:00",
		"the leader dies before":       "6m stall 55m stop sound lead 1m =00:05,01:01 ?",
		"the leader dies after":        "6m mute 55m stop sound lead 2m =00:05,01:00 ?",
		"keep a number":                "keep=2 3h =02:00,03:00",
		"keep an age":                  "keep=150m 4h =02:00,03:00,04:00",
		"failures remove none":         "keep=1h 1h cut 48h =00:05,01:00 ?broken sound 1h =02:00 ?",
		"a retry comes sooner":         "6m cut 54m ?broken sound 1m =00:05,01:01 ?",
		"a target that stalls":         "6m stall 65m ?nothing sound 1h =00:05,01:20,02:00 ?",
		"a target that lies":           "keep=1 6m lie 1h =00:05 ?does",
		"a node that lies":             "keep=1 6m ahead 1h =00:05 ?cannot",
		"a node that is down":          "6m down 54m ?away ready 1m =00:05,01:01",
		"overdue":                      "6m stop 1h ? 1h ?due",
		"a drill":                      "keep=1 6m restored 5h =00:05 ?drill resume 1s =05:06 ?",
		"the proven one stays":         "keep=1 verify=@daily 3h =00:05,03:00 ?",
		"a backup that rots":           "verify=@daily 23h schedule=off rot 2h ?verification",
		"verify is removed":            "verify=@daily 23h schedule=off rot 2h ?verification verify=off ?",
		"new data pushes out none":     "keep=2 verify=@daily 2h =00:05,01:00,02:00 recreate 4h =00:05,01:00,02:00,05:00,06:00 ?",
		"former data keeps its newest": "keep=90m 2h recreate 4h =02:00,05:00,06:00 ?",
		"a shrunken backup":            "verify=@hourly 90m shrink 3h ?shrunk",
		"the one before it stays":      "keep=1 90m shrink 3h =01:00,02:00,04:00 ?",
		"a removal that fails":         "keep=1 6m locked 1h =00:05,01:00 ?removed sound 1h =02:00 ?",
		"an unknown target":            "to=elsewhere 2h = ?elsewhere",
		"off":                          "schedule=off 48h = ?",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newWorld(t).play("lead " + script + " stop")
			})
		})
	}
}

func TestWhatIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		start := time.Now()
		for word := range strings.FieldsSeq("lead 150m stop") {
			w.do(word)
		}
		restore := func(sel backup.Selection) string {
			sel.Volumes = []string{"data"}
			outcomes, err := w.restore(t.Context(), feature.Request{}, backup.Restore{Selection: sel})
			return fmt.Sprint(outcomes, err, " got ", w.node.restored)
		}
		expect := func(got, want string) {
			t.Helper()
			if !strings.Contains(got, want) {
				t.Errorf("%s, want %s", got, want)
			}
		}
		expect(restore(backup.Selection{}), "got data of 02:00")
		expect(restore(backup.Selection{At: start.Add(119 * time.Minute)}), "got data of 01:00")
		expect(restore(backup.Selection{At: start}), "no such backup")
		expect(restore(backup.Selection{Cluster: "another"}), "no such backup")

		w.setUp(true)
		other, _, _ := backup.NewKey()
		expect(restore(backup.Selection{}), "add --recovery-key")
		expect(restore(backup.Selection{Key: other}), "true [] <nil>}] <nil> got data of 01:00")
		expect(restore(backup.Selection{Key: w.key}), "got data of 02:00")
		w.do("rot")
		expect(restore(backup.Selection{Key: w.key, At: start.Add(time.Hour)}), "true [] <nil>}] <nil> got data of 02:00")
	})
}

func TestAProofSurvivesTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.play("lead keep=1 verify=@daily 10m stop")
		_, err := w.Store.Update(t.Context(), func(tx store.WriteTx) error {
			forgetStates(tx, "nas", nil)
			return nil
		})
		w.must(err)
		w.play("verify=off lead 3h =00:05,03:00 stop")
		statuses, err := w.status(t.Context(), feature.Request{})
		w.must(err)
		if spared := statuses[0].Spared; spared.Count != 1 || spared.Size == 0 {
			t.Errorf("the status has %+v as spared, want the verified backup with its size", spared)
		}
	})
}

func TestTheStateIsSavedSoonAfterADeploy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		_, err := w.setTarget(t.Context(), feature.Request{Ref: "nas"}, backup.Target{URL: "/nas", Nodes: []string{"n"}, RecoveryKey: w.key, Schedule: "@daily"})
		w.must(err)
		w.play("lead 20m keep=3 1m 20m keep=4 15s keep=5 1h stop")
		var times []string
		for _, file := range slices.Sorted(maps.Keys(w.node.files)) {
			if name, _ := backup.ParseName(file); name.Kind == backup.Cluster && name.Time.Minute() >= 20 {
				times = append(times, name.Time.Format(time.TimeOnly))
			}
		}
		if want := []string{"00:20:10", "00:41:10", "00:42:10"}; !slices.Equal(times, want) {
			t.Errorf("the state was saved at %v, want %v", times, want)
		}
	})
}

func TestARestoreNamesWhatHasChangedInTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.play("lead 10m stop")
		w.image = "db:2"
		w.play("keep=7")
		plans, err := w.answerPlan(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}})
		if err != nil || !slices.Contains(plans[0].Notes, "when it was saved, service db had the image db") {
			t.Errorf("%+v, %v: want a note of the former image", plans, err)
		}
	})
}

func TestRestoringAllTwiceDoesNoHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.play("lead 10m stop")
		outcomes, err := w.restore(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{All: true}})
		if err != nil || len(outcomes) != 1 || outcomes[0].Failed || w.node.restored != "" {
			t.Errorf("%v, %v, and the node got %q: want a volume that is in order left alone", outcomes, err, w.node.restored)
		}
	})
}

type world struct {
	*Backups
	t      *testing.T
	node   *node
	log    *storetest.Loopback
	key    string
	labels map[string]string
	image  string
	stop   func()
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, node: &node{files: map[string][]byte{}}, labels: map[string]string{}, image: "db", stop: func() {}}
	ln, server := bufconn.Listen(1<<20), grpc.NewServer()
	backuppb.RegisterNodeBackupsServer(server, w.node)
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	s, log := storetest.New()
	w.log = log
	w.Backups = New(Config{
		StackVersions: func(store.ReadTx, string) []*swarm.ServiceSpec { return nil },
		NodeID:        "n", Adopt: func(context.Context, ...volume.Request) ([]volume.Outcome, error) { return nil, nil },
		Env: feature.Env{
			Store: s, Log: slog.New(slog.DiscardHandler), Linearize: func(context.Context) error { return nil },
			DialNode: func(_, _ string) (*grpc.ClientConn, error) {
				dial := func(ctx context.Context, _ string) (net.Conn, error) { return ln.DialContext(ctx) }
				return grpc.NewClient("passthrough:n", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
			},
		},
	})
	w.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
	}}})
	for word := range strings.FieldsSeq("ready timezone=UTC to=nas schedule=@hourly") {
		w.do(word)
	}
	task := api.TaskID("db", 1, "", 1)
	var revision uint64
	w.Store.View(func(tx store.ReadTx) { revision = tx.Service("db").Revision })
	w.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: "db", Revision: revision, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 1}}}}})
	w.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{"n"}}}})
	w.createVolume("x")
	var err error
	w.key, _, err = backup.NewKey()
	w.must(err)
	w.setUp(false)
	return w
}

// createVolume gives the task a volume with new data, in place of any that it had.
func (w *world) createVolume(id string) {
	_, err := w.Store.Update(w.t.Context(), func(tx store.WriteTx) error {
		c := volumes.Open(tx, nil)
		if former := c.On("data", "n"); former != nil {
			w.must(c.Forget(former, true))
		}
		found := []*volumepb.Found{{Name: "data", Kind: string(volume.Named), Id: id, Generation: 1}}
		c.Claim(&volumepb.ClaimRequest{NodeId: "n", TaskId: api.TaskID("db", 1, "", 1), Start: true, Found: found})
		tx.Add(c.Changes()...)
		return nil
	})
	w.must(err)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) commit(changes ...*api.Change) { storetest.Commit(w.t, w.Store, changes...) }

func (w *world) setUp(noClusterKey bool) {
	_, err := w.setTarget(w.t.Context(), feature.Request{Ref: "nas"},
		backup.Target{URL: "/nas", Nodes: []string{"n"}, RecoveryKey: w.key, Schedule: backup.Off, NoClusterKey: noClusterKey})
	w.must(err)
}

func (w *world) play(script string) {
	w.t.Helper()
	for word := range strings.FieldsSeq(script) {
		w.do(word)
		synctest.Wait()
	}
}

func (w *world) do(word string) {
	w.t.Helper()
	key, value, sets := strings.Cut(word, "=")
	switch d, _ := time.ParseDuration(word); {
	case d > 0:
		time.Sleep(d)
	case key == "":
		if got := w.node.times(); got != value {
			w.t.Fatalf("at %s: backups of %s, want %s", clock(time.Now()), got, value)
		}
	case word[0] == '?':
		list, err := w.status(w.t.Context(), feature.Request{})
		if got := list[0].Problem; err != nil || !strings.Contains(got, word[1:]) || word == "?" && got != "" {
			w.t.Fatalf("at %s: the problem is %q, want %q: %v", clock(time.Now()), got, word[1:], err)
		}
	case sets:
		w.labels[backup.Label+".data."+key] = value
		spec, _ := json.Marshal(swarm.ServiceSpec{
			Annotations: swarm.Annotations{Name: "db", Labels: w.labels}, Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: w.image, Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/d"}}}},
		})
		w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", Name: "db", SpecJson: spec}}})
	case word == "lead":
		leader := New(w.Config)
		ctx, cancel := context.WithCancel(w.t.Context())
		w.stop = func() {
			w.log.SetError(storetest.ErrNoLeader()) // it writes nothing more, not even the end of its run
			cancel()
			synctest.Wait()
			w.log.SetError(nil)
		}
		go func() { _ = leader.Feature().Lead(ctx) }()
	case word == "stop":
		w.stop()
	case word == "ready", word == "down":
		w.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "n", Hostname: "n", Availability: "active", FeatureLevel: api.FeatureLevel}}},
			&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n", State: word}}})
	case word == "restored":
		var c *api.ClusterRecord
		w.Store.View(func(tx store.ReadTx) { c = proto.CloneOf(tx.Cluster()) })
		c.Generation++
		w.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
	case word == "recreate":
		w.createVolume("y")
	case word == "resume":
		_, err := w.resume(w.t.Context(), feature.Request{})
		w.must(err)
	default:
		w.node.mu.Lock()
		defer w.node.mu.Unlock()
		w.node.fault = word
		for _, content := range w.node.files {
			if word == "rot" {
				content[len(content)-1]++
			}
		}
	}
}

func clock(t time.Time) string { return t.UTC().Format("15:04") }

// node has the volume, and the target's directory.
type node struct {
	backuppb.UnimplementedNodeBackupsServer

	mu       sync.Mutex
	fault    string
	files    map[string][]byte
	restored string
	archive  []byte // of the volume; nil: a text with the time
	dump     []byte // what the dump command prints
}

func (n *node) has(fault string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fault == fault
}

func (n *node) times() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var times []string
	for _, file := range slices.Sorted(maps.Keys(n.files)) {
		if name, _ := backup.ParseName(file); name.Kind == backup.Volume || name.Kind == backup.Dump {
			times = append(times, clock(name.Time))
		}
	}
	return strings.Join(times, ",")
}

func (n *node) SaveVolumes(r *backuppb.SaveRequest, to grpc.ServerStreamingServer[backuppb.Piece]) error {
	if n.has("ahead") {
		r.Time += int64(time.Hour)
	}
	size := int64(1 << 30)
	if n.has("shrink") {
		size = 1 << 20
	}
	if err := to.Send(&backuppb.Piece{Moment: &backuppb.Moment{Time: r.Time, Sizes: []int64{size}}}); err != nil {
		return err
	}
	content := n.archive
	if content == nil {
		content = []byte("data of " + clock(time.Now()))
	}
	if err := to.Send(&backuppb.Piece{Data: content}); err != nil || n.has("cut") {
		return fmt.Errorf("broken off: %v", err)
	}
	return to.Send(&backuppb.Piece{End: true})
}

func (n *node) SaveDump(_ *backuppb.DumpRequest, to grpc.ServerStreamingServer[backuppb.Piece]) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return to.Send(&backuppb.Piece{Data: n.dump, End: true})
}

func (n *node) Restore(from grpc.ClientStreamingServer[backuppb.Piece, backuppb.Restored]) error {
	if _, err := from.Recv(); err != nil {
		return err
	}
	content, err := io.ReadAll(backuppb.Content(from))
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.fault == "unhealthy" {
		return errors.New("the health check has failed")
	}
	n.restored = string(content)
	return from.SendAndClose(&backuppb.Restored{How: string(volume.ProofStarted)})
}

func (n *node) MarkDirectory(context.Context, *backuppb.File) (*backuppb.Done, error) {
	return &backuppb.Done{}, nil
}

func (n *node) PutFile(from grpc.ClientStreamingServer[backuppb.Piece, backuppb.Done]) error {
	first, err := from.Recv()
	if err != nil {
		return err
	}
	content, err := io.ReadAll(backuppb.Content(from))
	if err != nil {
		return err
	}
	if n.has("lie") {
		content = content[1:]
	}
	if !n.has("stall") {
		n.mu.Lock()
		n.files[first.File.Name] = content
		n.mu.Unlock()
	}
	if n.has("stall") || n.has("mute") {
		<-from.Context().Done()
	}
	return from.SendAndClose(&backuppb.Done{})
}

func (n *node) GetFile(f *backuppb.File, to grpc.ServerStreamingServer[backuppb.Piece]) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return to.Send(&backuppb.Piece{Data: slices.Clone(n.files[f.Name]), End: true})
}

func (n *node) ListFiles(_ context.Context, f *backuppb.File) (*backuppb.Files, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	list := &backuppb.Files{}
	for name, content := range n.files {
		if strings.HasPrefix(name, f.Name) {
			list.Files = append(list.Files, &backuppb.File{Name: name, Size: int64(len(content))})
		}
	}
	return list, nil
}

func (n *node) RemoveFile(_ context.Context, f *backuppb.File) (*backuppb.Done, error) {
	if n.has("locked") {
		return nil, errors.New("access denied")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.files, f.Name)
	return &backuppb.Done{}, nil
}
