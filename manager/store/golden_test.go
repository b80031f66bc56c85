package store_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// The files under testdata/vN are written by the release that introduced that level and must be read for ever. Never write them anew:
// -record only makes those of a level that has none. Those under testdata/release-VERSION were written by the code of that release, and
// nothing in this tree writes them.
var record = flag.Bool("record", false, "write the golden log and snapshot of the present feature level, if there are none")

func TestGolden(t *testing.T) {
	dir := filepath.Join("testdata", fmt.Sprint("v", api.FeatureLevel))
	if *record {
		writeGolden(t, dir)
	}
	var levels []string
	for level := 4; level <= api.FeatureLevel; level++ {
		levels = append(levels, fmt.Sprint("v", level))
	}
	for _, name := range slices.Concat(levels, storetest.GoldenReleases) {
		dir := filepath.Join("testdata", name)
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		if err != nil {
			t.Fatal(err)
		}
		snapshot, err := os.ReadFile(filepath.Join(dir, "snapshot"))
		if err != nil {
			t.Fatal(err)
		}
		want, err := os.ReadFile(filepath.Join(dir, "state.txt"))
		if err != nil {
			t.Fatal(err)
		}
		replayed, restored := store.New(nil), store.New(nil)
		for i := uint64(1); len(log) > 0; i++ {
			n := binary.BigEndian.Uint32(log)
			for _, err := range replayed.Apply(i, log[4:4+n]) {
				if err != nil {
					t.Logf("entry %d: %v", i, err)
				}
			}
			log = log[4+n:]
		}
		if err := restored.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := dump(replayed); got != string(want) {
			t.Errorf("%s: the log gives another state than it did then:\n%s", name, got)
		}
		if got := dump(restored); got != string(want) {
			t.Errorf("%s: the snapshot gives another state than it did then:\n%s", name, got)
		}
		if replayed.Hash() != restored.Hash() {
			t.Errorf("%s: log and snapshot give different states", name)
		}
		checkReasons(t, name, restored)
	}
}

// checkReasons decodes the reasons of tasks, which are plain strings to the store and to dump.
func checkReasons(t *testing.T, name string, s *store.Store) {
	s.View(func(tx store.ReadTx) {
		for _, task := range tx.Tasks() {
			recorded := task.Status.GetReason()
			if got := reason.Decode(recorded).Encode(); got != recorded {
				t.Errorf("%s: the reason %s is read as %s", name, recorded, got)
			}
		}
	})
}

// dump renders all records; fields that a later level adds and an old log does not set stay invisible.
func dump(s *store.Store) string {
	var b bytes.Buffer
	text := func(m proto.Message) { // prototext varies its spaces on purpose
		out, _ := prototext.MarshalOptions{Multiline: true}.Marshal(m)
		for _, line := range bytes.Split(out, []byte("\n")) {
			b.Write(bytes.Join(bytes.Fields(line), []byte(" ")))
			b.WriteByte('\n')
		}
	}
	s.View(func(tx store.ReadTx) {
		fmt.Fprintln(&b, "version", tx.Version())
		text(tx.Cluster())
		for _, n := range tx.Nodes() {
			text(n)
		}
		for _, n := range tx.Networks() {
			text(n)
		}
		for _, v := range tx.Services() {
			text(v.ServiceRecord)
			tx.Revisions(v.Id, func(r *api.Revision) bool {
				if r.Number != v.Revision {
					text(r)
				}
				return true
			})
		}
		for _, a := range tx.Attachments() {
			text(a)
		}
		for _, n := range tx.ImageNames() {
			text(n)
		}
		for _, r := range tx.Registries() {
			text(r)
		}
		tx.EachDocument("", func(d *api.Document) bool {
			text(d)
			return true
		})
		for _, k := range tx.Tasks() {
			c := *k
			c.Status, c.Attachments, c.HostPorts = nil, nil, nil
			fmt.Fprintf(&b, "task %s %s/%d/%d revision %d node %q state %v desired %v version %d created %d updated %d after %d gateway %v %v\n",
				c.ID, c.ServiceID, c.Slot, c.Generation, c.Revision, c.NodeID, c.State, c.Desired, c.Version, c.Created, c.Updated, c.StartAfter, c.Gateway4, c.Gateway6)
			if home := tx.VolumeHome(c.ServiceID, c.Slot, "data"); home != "" {
				fmt.Fprintln(&b, "volume data on", home)
			}
			if k.Restarts != nil {
				text(k.Restarts)
			}
			if k.Status != nil {
				text(k.Status)
			}
			for _, a := range k.Attachments {
				text(a)
			}
			for _, p := range k.HostPorts {
				text(p)
			}
		}
	})
	return b.String()
}

func writeGolden(t *testing.T, dir string) {
	if _, err := os.Stat(dir); err == nil {
		t.Fatalf("%s exists: what a release wrote is never written again", dir)
	}
	c := newCluster(t)
	g := &generator{rand.New(rand.NewPCG(2026, 11)), c}
	c.do(putCluster(&api.ClusterRecord{Id: "c1", UlaPrefix: "fd12:3456:789a::/48", FeatureLevel: api.FeatureLevel}))
	c.do(putNode("n0", "host0"), putNode("n1", "host1"), putNode("n2", "host2"))
	for range 250 {
		c.clock.advance(time.Duration(g.IntN(2000)) * time.Millisecond)
		_ = c.try(g.change())
	}
	_ = c.try(putNode("n0", "host0"))
	c.do(attachable("attach", "172.30.0.0/24"))
	c.do(attach("held", "n0", true, onNet("attach")), attach("asked", "n0", false, onNet("attach", "172.30.0.77")), attach("gone", "n0", true, onNet("attach")))
	c.do(detach("gone", "n0"))
	c.do(imageName("docker.io/library/web:1", "1", true), imageName("docker.io/library/db:1", "2", false), imageName("docker.io/library/gone:1", "3", true))
	c.do(&api.Change{Kind: &api.Change_DeleteImageName{DeleteImageName: "docker.io/library/gone:1"}})
	c.do(registry("r.example", "alice"), registry("gone.example", "bob"))
	c.do(&api.Change{Kind: &api.Change_DeleteRegistry{DeleteRegistry: "gone.example"}})
	recovered, former := &api.ClusterRecord{}, putNode("n2", "host2")
	c.View(func(tx store.ReadTx) { recovered = proto.Clone(tx.Cluster()).(*api.ClusterRecord) })
	recovered.Generation, recovered.LevelHold = 1_800_000_000, &api.LevelHold{Level: api.FeatureLevel + 1, Until: 1_800_000_000_000_000_000}
	former.GetPutNode().WasManager = true
	c.do(&api.Change{Kind: &api.Change_PutCluster{PutCluster: recovered}}, former)
	c.do(putService("moved", spec("moved", func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "data"}}}
	})), createTask("moved", 1, 1, "", 1))
	c.do(place(api.TaskID("moved", 1, "", 1), "n0"))
	ended := report(api.TaskID("moved", 1, "", 1), "n0", api.TaskShutdown)
	ended.GetReportTask().Ran = int64(7 * time.Second)
	c.do(ended)
	c.do(&api.Change{Kind: &api.Change_MoveVolumes{MoveVolumes: &api.VolumeMove{Volumes: []string{"data"}, FromNode: "n0", ToNode: "n1"}}})
	c.do(notes.Put("kept", note{"a"}), notes.Put("gone", note{"b"}))
	c.do(notes.Expect("never", 0), notes.Delete("gone"))
	var log, snapshot bytes.Buffer
	for _, e := range c.loop.Log() {
		_ = binary.Write(&log, binary.BigEndian, uint32(len(e)))
		log.Write(e)
	}
	if err := c.Snapshot()(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"log": log.Bytes(), "snapshot": snapshot.Bytes(), "state.txt": []byte(dump(c.Store))} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	c := newCluster(t)
	c.do(putNode("n1", "host1"), network("net"), putService("s1", spec("app", on("net"))))
	var buf bytes.Buffer
	if err := c.Snapshot()(&buf); err != nil {
		t.Fatal(err)
	}
	hash := c.Hash()
	for i := range buf.Len() {
		b := bytes.Clone(buf.Bytes())
		b[i] ^= 0x10
		if err := c.Restore(bytes.NewReader(b)); err == nil {
			t.Errorf("byte %d of %d changed: restored nevertheless", i, len(b))
		}
		if err := c.Restore(bytes.NewReader(b[:i])); err == nil {
			t.Errorf("cut at byte %d of %d: restored nevertheless", i, len(b))
		}
	}
	if c.Hash() != hash {
		t.Error("a refused snapshot changed the store")
	}
}
