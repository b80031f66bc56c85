package volumes_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// cluster has the nodes a and b. The service db has run on a, with the volume data, whose stamp is x 1. Its task has ended.
type cluster struct {
	*testing.T
	store *store.Store
	now   time.Time
	tasks uint32 // how many were placed
}

func emptyCluster(t *testing.T) *cluster {
	s, log := storetest.New()
	c := &cluster{T: t, store: s, now: time.Unix(1e9, 0)}
	log.SetClock(func() time.Time { return c.now })
	c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
	}}})
	c.play("join a a; join b b")
	return c
}

// place gives a slot of db a task on a node, and with that a home.
func (c *cluster) place(slot uint64, node string) (task string) {
	c.tasks++
	task = api.TaskID("db", slot, "", c.tasks)
	items := []*api.TaskCreate_Item{{Slot: slot, Generation: c.tasks}}
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: "db", Revision: 1, Items: items}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{node}}}})
	return task
}

func newCluster(t *testing.T) *cluster {
	c := emptyCluster(t)
	c.play("has a; has b; service db")
	c.start("a", found("x", "1"))
	return c
}

// start has a task of db start on what a node has, and end.
func (c *cluster) start(node string, data []*volumepb.Found) {
	c.Helper()
	var home string
	c.store.View(func(tx store.ReadTx) { home = tx.VolumeHome("db", 1, "data") })
	if home != "" && home != node {
		c.commit(&api.Change{Kind: &api.Change_MoveVolumes{MoveVolumes: &api.VolumeMove{Volumes: []string{"data"}, FromNode: home, ToNode: node}}})
	}
	task := c.place(1, node)
	c.change(func(k *volumes.Catalog) error {
		if wait := k.Claim(&volumepb.ClaimRequest{NodeId: node, TaskId: task, Start: true, Found: data}).Wait; wait != "" {
			c.Fatal(wait)
		}
		return nil
	})
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: node, State: uint32(api.TaskFailed)}}})
}

func (c *cluster) commit(changes ...*api.Change) {
	c.Helper()
	storetest.Commit(c, c.store, changes...)
}

func (c *cluster) change(f func(*volumes.Catalog) error) {
	c.Helper()
	var changes []*api.Change
	var err error
	c.store.View(func(tx store.ReadTx) {
		k := volumes.Open(tx, nil)
		err = f(k)
		changes = k.Changes()
	})
	if err != nil {
		c.Fatal(err)
	}
	if changes != nil {
		c.commit(changes...)
	}
}

func found(stamp ...string) []*volumepb.Found {
	if len(stamp) == 0 {
		return nil
	}
	generation, _ := strconv.ParseUint(stamp[1], 10, 64) // the scripts are right
	return []*volumepb.Found{{Name: "data", Kind: string(volume.Named), Id: stamp[0], Generation: generation, Size: -1}}
}

func spec(name string, replicas uint64, m mount.Mount) *swarm.ServiceSpec {
	return &swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: name},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "i", Mounts: []mount.Mount{m}}},
	}
}

// play runs steps that are parted by semicolons.
func (c *cluster) play(script string) {
	c.Helper()
	for step := range strings.SplitSeq(script, ";") {
		switch w := strings.Fields(step); w[0] {
		case "join": // ID HOSTNAME
			c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: w[1], Hostname: w[2], Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"}}}})
		case "down":
			c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: w[1], State: "down"}}})
		case "drain":
			var record *api.NodeRecord
			c.store.View(func(tx store.ReadTx) { record = proto.CloneOf(tx.Node(w[1])) })
			record.Availability = "drain"
			c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: record}})
		case "node-rm":
			c.commit(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: w[1]}})
			var changes loop.Changes
			c.store.View(func(tx store.ReadTx) {
				changes, _ = new(volumes.Adopter).Step(tx, loop.Keys{Keys: []store.Key{{Kind: store.KindNode, ID: w[1]}}}, c.now)
			})
			for _, change := range changes {
				c.commit(change.Txn.Changes...)
			}
		case "starts": // NODE ID GENERATION
			c.start(w[1], found(w[2:]...))
		case "standby": // NODE, of the copy on a
			c.change(func(k *volumes.Catalog) error {
				k.NoteStandby(k.On("data", "a"), w[1])
				return nil
			})
		case "later":
			c.now = c.now.Add(time.Hour)
		case "service":
			text, _ := json.Marshal(spec(w[1], 1, mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data"})) // it has no odd types
			c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: w[1], Name: w[1], SpecJson: text}}})
		case "service-rm":
			c.commit(&api.Change{Kind: &api.Change_DeleteService{DeleteService: w[1]}})
		case "recover":
			var record *api.ClusterRecord
			c.store.View(func(tx store.ReadTx) { record = proto.CloneOf(tx.Cluster()) })
			record.Generation++
			c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: record}})
		case "has", "restored", "deletes": // NODE [ID GENERATION]
			r := &volumepb.ReportRequest{NodeId: w[1], Found: found(w[2:]...)}
			if w[0] == "restored" {
				r.Found[0].Restored = true
			}
			if w[0] == "deletes" {
				r.Found, r.Removed = nil, []*volumepb.Stamp{{Name: "data", Id: w[2], Generation: r.Found[0].Generation}}
			}
			c.change(func(k *volumes.Catalog) error {
				k.Report(r)
				return nil
			})
		case "adopt", "reset": // NODE
			c.change(func(k *volumes.Catalog) error {
				decide := map[string]func(volume.Request, time.Time) (volume.Outcome, error){"adopt": k.Adopt, "reset": k.Reset}[w[0]]
				_, err := decide(volume.Request{Name: "data", Node: w[1], Force: true}, c.now)
				return err
			})
		default:
			c.Fatalf("unknown step %q", step)
		}
	}
}

func TestWhereATaskGoes(t *testing.T) {
	for name, test := range map[string]struct{ script, copies, goes string }{
		"nothing happens":             {"has a x 1", "a ready", "to a"},
		"renamed":                     {"service-rm db; service postgres", "a ready", "to a"},
		"its node is down":            {"down a", "a away", "to a"},
		"its node is removed":         {"node-rm a", "a lost", "which was removed: restore it"},
		"it has vanished":             {"has a", "a missing", "is missing on node a: restore it"},
		"it is back":                  {"has a; has a x 1", "a ready", "to a"},
		"another has its name":        {"has a y 1", "a missing", "is missing"},
		"a person deleted it":         {"deletes a x 1", "", "anywhere"},
		"a stranger elsewhere":        {"has b y 1", "a ready, b ready", "to a"},
		"copied by hand":              {"has b x 1", "a ready, b spare", "to a"},
		"left by a broken move":       {"has b y 0", "a ready, b spare", "to a"},
		"a rejoin after node rm":      {"node-rm a; join c a; has c x 1", "c ready", "to c"},
		"a rejoin":                    {"down a; join c a; has c x 1", "a spare, c ready", "to c"},
		"a rejoin that is not missed": {"join c a; has c x 1; down a; has c x 1", "a spare, c ready", "to c"},
		"a rejoin, then an old copy":  {"has a x 2; down a; join c a; has c x 2; has b x 1", "a spare, c ready, b spare", "to c"},
		"a clone outlives it":         {"join c a; has c x 1; later; down a; has c x 1", "a away, c spare", "to a"},
		"restored elsewhere":          {"down a; has b y 1; adopt b; has b x 2", "a spare, b ready", "to b"},
		"the old copy returns":        {"node-rm a; has b y 1; adopt b; has b x 2; join c a; has c x 1", "c spare, b ready", "to b"},
		"start empty":                 {"has a; reset b", "b new", "to b"},
		"moved after the backup":      {"recover; has b x 2", "a spare, b ready", "to b"},
		"moved, and both were used":   {"recover; has a x 1; has b x 2", "a conflict, b conflict", "name the right copy"},
		"the conflict is settled":     {"recover; has a x 1; has b x 2; adopt a", "a ready, b spare", "to a"},
		"made after the backup":       {"deletes a x 1; recover; has a", "", "may be on node b"},
		"all have reported":           {"deletes a x 1; recover; has a; has b", "", "anywhere"},

		"both are seen, the newer first":  {"recover; has b x 2; has a x 1", "a conflict, b conflict", "name the right copy"},
		"moved twice after the backup":    {"join c c; recover; has a; has c x 3; has b x 2", "b conflict, c conflict", "name the right copy"},
		"two states gave one generation":  {"join c c; recover; has a; has b x 2; has c x 2", "b conflict, c conflict", "name the right copy"},
		"replaced in place, and moved":    {"recover; has b x 2; has a x 2", "a conflict, b conflict", "name the right copy"},
		"one of two equals vanishes":      {"recover; has a x 2; has b x 2; has b", "a conflict, b missing", "name the right copy"},
		"a rejoin after a recovery":       {"recover; has a; has b x 2; join c b; has c x 2; down b; has c x 2", "b spare, c ready", "to c"},
		"the older one is chosen":         {"recover; has b x 2; has a x 1; adopt a", "a ready, b spare", "to a"},
		"the older one is seen too late":  {"recover; has b x 2; starts b x 2; has a x 1", "a spare, b ready", "to b"},
		"the older one is marked a spare": {"recover; has b x 2; has a x 0", "a spare, b ready", "to b"},
		"outdated before the backup":      {"join c c; has a x 2; recover; has c x 3; has b x 1", "a spare, b spare, c ready", "to c"},

		"restored, then node rm":      {"recover; restored b y 1; node-rm a", "b ready", "to b"},
		"node rm, then restored":      {"node-rm a; restored b y 1", "b ready", "to b"},
		"restored, and no node rm":    {"down a; restored b y 1", "a away, b ready", "to a"},
		"a stranger, then node rm":    {"has b y 1; node-rm a", "a lost, b ready", "which was removed"},
		"restored twice":              {"join c c; restored b y 1; restored c z 1; node-rm a", "a lost, b ready, c ready", "which was removed"},
		"started after the restore":   {"restored b y 1; starts a x 1; restored b y 1; node-rm a", "a lost, b ready", "which was removed"},
		"restored beside a standby":   {"join c c; standby c; restored b y 1; node-rm a", "a lost, b ready", "volume failover"},
		"the standby is removed too":  {"join c c; standby c; restored b y 1; node-rm a; node-rm c", "b ready", "to b"},
		"the removed machine is back": {"restored b y 1; node-rm a; join c a; has c x 1", "c spare, b ready", "to b"},

		"a new machine has its name":   {"node-rm a; join c a", "a lost", "was on node a (id a), which"},
		"a conflict between namesakes": {"join c a; recover; has a x 1; has c x 2", "a conflict, c conflict", "nodes a (id a) and a (id c)"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.play(test.script)
			c.store.View(func(tx store.ReadTx) {
				k := volumes.Open(tx, nil)
				var copies []string
				for _, v := range k.List() {
					for _, cp := range v.Copies {
						copies = append(copies, fmt.Sprint(cp.NodeID, " ", cp.State))
					}
				}
				p, goes := k.Place(&store.Task{ServiceID: tx.Services()[0].Id, Slot: 1, Revision: 1}), "anywhere"
				if p.Node != "" {
					goes = "to " + p.Node
				} else if p.Wait != "" {
					goes = p.Wait
				}
				if got := strings.Join(copies, ", "); got != test.copies || !strings.Contains(goes, test.goes) {
					t.Errorf("copies %q, and the task goes %q; want %q and %q", got, goes, test.copies, test.goes)
				}
			})
		})
	}
}

func TestIdentitySurvivesASuccession(t *testing.T) {
	for name, script := range map[string]string{
		"a rejoin":                    "down b; join c b; has c x 2",
		"a rejoin that is not missed": "join c b; has c x 2; down b; has c x 2",
		"moved after the backup":      "recover; has a x 3",
		"a conflict that ends":        "recover; has b x 2; has a x 3; deletes b x 2",
		"restored, then node rm":      "restored a y 1; node-rm b",
	} {
		c := newCluster(t)
		identities := func() (list []string) {
			c.store.View(func(tx store.ReadTx) {
				for _, cp := range volumes.Open(tx, nil).Data("data") {
					list = append(list, cp.Identity())
				}
			})
			return list
		}
		c.play("has a; reset b; starts b n 1; has b x 2")
		before := identities()
		c.play(script)
		if after := identities(); !slices.Equal(after, before) {
			t.Errorf("%s: %v has become %v", name, before, after)
		}
	}
}

func TestMoveDoesNotPickAmongHomes(t *testing.T) {
	c := emptyCluster(t)
	c.play("service db")
	c.place(1, "a")
	c.place(2, "b")
	c.store.View(func(tx store.ReadTx) {
		from, err := volumes.Open(tx, nil).Source(&api.VolumeMoveRequest{Volumes: []string{"data"}, Here: "a"})
		if err == nil || !strings.Contains(err.Error(), "nodes a and b: name one with --from") {
			t.Errorf("from %q, %v", from.GetId(), err)
		}
	})
}

// TestStackOfAnAdoptedVolume: "stack rm --volumes" deletes by it, so a name that merely begins like the stack's must not count.
func TestStackOfAnAdoptedVolume(t *testing.T) {
	for _, stack := range []string{"shop", ""} {
		c := emptyCluster(t)
		db := spec("db", 1, mount.Mount{Type: mount.TypeVolume, Source: "shop_data", VolumeOptions: &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: stack}}})
		db.Labels = map[string]string{api.StackLabel: "shop"}
		text, _ := json.Marshal(db) // it has no odd types
		c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", Name: "db", SpecJson: text}}})
		c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: c.place(1, "a"), NodeId: "a", State: uint32(api.TaskRunning), Time: 1}}})
		c.play("has a")
		c.store.View(func(tx store.ReadTx) {
			if list := volumes.Open(tx, nil).List(); len(list) != 1 || list[0].Stack != stack {
				t.Errorf("%+v, want one of stack %q", list, stack)
			}
		})
	}
}

func TestSoleWriter(t *testing.T) {
	named, bind := mount.Mount{Type: mount.TypeVolume, Source: "data"}, mount.Mount{Type: mount.TypeBind, Source: "/srv/data"}
	global := spec("s", 1, named)
	global.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}}
	many := spec("s", 1, named)
	many.Labels = map[string]string{volume.LabelWriters: volume.WritersMany}
	nfs := &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: map[string]string{"type": "nfs", "device": ":/x"}}}
	for name, test := range map[string]struct {
		spec *swarm.ServiceSpec
		want string
	}{
		"one replica":       {spec("s", 1, named), "data"},
		"a global service":  {global, "data"},
		"a bind":            {spec("s", 1, bind), "/srv/data"},
		"a volume per slot": {spec("s", 3, mount.Mount{Type: mount.TypeVolume, Source: "d{{.Task.Slot}}"}), "d{{.Task.Slot}}"},
		"several replicas":  {spec("s", 2, named), ""},
		"the label":         {many, ""},
		"read-only":         {spec("s", 1, mount.Mount{Type: mount.TypeVolume, Source: "data", ReadOnly: true}), ""},
		"a file server":     {spec("s", 1, mount.Mount{Type: mount.TypeVolume, Source: "data", VolumeOptions: nfs}), ""},
		"the API socket":    {spec("s", 1, mount.Mount{Type: mount.TypeBind, Source: "/var/run/docker.sock"}), ""},
	} {
		storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
			if got := volumes.Open(tx, nil).SoleWriter(test.spec); got != test.want {
				t.Errorf("%s: %q, want %q", name, got, test.want)
			}
		})
	}
}
