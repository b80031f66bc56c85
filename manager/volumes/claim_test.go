package volumes_test

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// Placement is only advice, so each row puts a task on a node, right or wrong, and has that node ask to start it.
func TestClaim(t *testing.T) {
	absent := []*volumepb.Found{{Name: "data", Kind: string(volume.Named), Absent: true}}
	for _, test := range []struct {
		name, script, node string
		found              []*volumepb.Found
		wait               string
		stopped            bool
	}{
		{"on its data", "has a x 1", "a", found("x", "1"), "", false},
		{"its data has vanished", "has a x 1", "a", absent, "is missing on node a", false},
		{"other data has its name", "has a x 1", "a", found("y", "1"), "is missing on node a", false},
		{"its data is back", "has a", "a", found("x", "1"), "", false},
		{"it would start empty elsewhere", "has a x 1", "b", absent, "volume data is on node a", true},
		{"it would start on a stranger", "has b y 1", "b", found("y", "1"), "volume data is on node a", true},
		{"it would start on a copy made by hand", "has b x 1", "b", found("x", "1"), "volume data is on node a", true},
		{"its data was on a removed node", "node-rm a", "b", absent, "volume data is on node a", true},
		{"a person has adopted another copy", "down a; has b y 1; adopt b", "b", found("y", "1"), "", false},
		{"on the copy that was replaced", "down a; has b y 1; adopt b", "a", found("x", "1"), "volume data is on node b", true},
		{"before the first report after a recovery", "recover", "a", found("x", "1"), "has not reported its volumes", false},
		{"after that report", "recover; has a x 1", "a", found("x", "1"), "", false},
		{"the standby copy may have taken over", "standby b; recover; has a x 1", "a", found("x", "1"), "may have failed over to node b", false},
		{"the standby copy has not taken over", "standby b; recover; has a x 1; has b", "a", found("x", "1"), "", false},
		{"two copies are in conflict", "recover; has a x 1; has b x 2", "a", found("x", "1"), "name the right copy", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			if test.node == "b" {
				c.commit(&api.Change{Kind: &api.Change_MoveVolumes{MoveVolumes: &api.VolumeMove{Volumes: []string{"data"}, FromNode: "a", ToNode: "b"}}})
			}
			c.play(test.script)
			task := c.place(1, test.node)
			wait := c.claim(test.node, task, test.found)
			if !strings.Contains(wait, test.wait) || (wait == "") != (test.wait == "") {
				t.Errorf("it waits for %q, want %q", wait, test.wait)
			}
			if stopped := c.isStopped(task); stopped != test.stopped {
				t.Errorf("it was told to end: %v, want %v", stopped, test.stopped)
			}
		})
	}
}

func TestASoleWriterWaitsForItsPredecessor(t *testing.T) {
	c := newCluster(t)
	older := c.place(1, "a")
	newer := c.place(1, "a")
	if wait := c.claim("a", newer, found("x", "1")); !strings.Contains(wait, older) || !c.isStopped(older) {
		t.Fatalf("the newer task waits for %q, and the older one was told to end: %v", wait, c.isStopped(older))
	}
	if wait := c.claim("a", older, found("x", "1")); wait == "" {
		t.Error("the task that was told to end may start")
	}
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: older, NodeId: "a", State: uint32(api.TaskShutdown)}}})
	if wait := c.claim("b", newer, found("x", "1")); wait == "" {
		t.Error("another node may start the task")
	}
	if wait := c.claim("a", newer, found("x", "1")); wait != "" {
		t.Errorf("it still waits for %q", wait)
	}
}

func TestWhereARestoreGoes(t *testing.T) {
	for _, test := range []struct {
		name, script string
		force        bool
		want         string // the node; "": there is none
		replaces     bool
	}{
		{"healthy data is not replaced", "has a x 1", false, "b", false},
		{"with force it is replaced in place", "has a x 1", true, "a", true},
		{"missing data returns to its node", "has a", false, "a", true},
		{"its node is down", "down a", false, "b", true},
		{"a stranger is in the way", "down a; has b y 1", true, "", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			c.play(test.script)
			c.change(func(k *volumes.Catalog) error {
				got, err := k.Target(volume.Request{Name: "data", Near: "b", Force: test.force}, false)
				wasRefused := errdefs.IsConflict(err)
				if got.NodeID != test.want || wasRefused != (test.want == "") || got.Replaces != test.replaces {
					t.Errorf("got %+v and %v, want %q and replaces: %v", got, err, test.want, test.replaces)
				}
				return nil
			})
		})
	}
}

func TestWhereTheRestoreOfAFolderGoes(t *testing.T) {
	for name, test := range map[string]struct {
		generationOnB  uint64
		outsideProject bool
		want           string // the node; "": there is none
	}{
		"over the spare of a move":  {want: "b"},
		"not over somebody's files": {generationOnB: 1},
		"not outside the project":   {outsideProject: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			if !test.outsideProject {
				b.commit(volumes.RecordFolder("blog", confFolder.Source))
			}
			b.put(blogService("db", confFolder))
			b.run("db", "a", confFound("x", false))
			onB := confFound("y", false)
			onB.Generation = test.generationOnB
			b.lists("b", onB)
			b.play("down a")
			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				got, err := k.Target(volume.Request{Name: confFolder.Source}, false)
				if got.NodeID != test.want || errdefs.IsConflict(err) != (test.want == "") {
					t.Errorf("got %+v and %v, want %q", got, err, test.want)
				}
			})
		})
	}
}

// claim asks to start a task, and returns why it must wait.
func (c *cluster) claim(node, task string, data []*volumepb.Found) (wait string) {
	c.change(func(k *volumes.Catalog) error {
		wait = k.Claim(&volumepb.ClaimRequest{NodeId: node, TaskId: task, Start: true, Found: data}).Wait
		return nil
	})
	return wait
}

func (c *cluster) isStopped(task string) (stopped bool) {
	c.store.View(func(tx store.ReadTx) { stopped = tx.Task(task).Desired > api.TaskRunning })
	return stopped
}
