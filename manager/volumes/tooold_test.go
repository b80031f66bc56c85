package volumes_test

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// holdAsTooOld does to a node what a leader does to one of a release before the previous one.
func (c *cluster) holdAsTooOld(id string) {
	node := &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: api.MinLevel - 1}
	status := &api.NodeStatus{NodeId: id, State: "unknown", HeldUntil: int64(time.Hour)}
	c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
	c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
}

func TestTheDataOfANodeThatIsTooOldStaysAsItIs(t *testing.T) {
	move := func(k *volumes.Catalog) error {
		return k.Move(&api.VolumeMove{Volumes: []string{"data"}, FromNode: "a", ToNode: "b"})
	}
	restoreOn := func(node string) func(*volumes.Catalog) error {
		return func(k *volumes.Catalog) error {
			_, err := k.Target(volume.Request{Name: "data", Node: node, Force: true}, false)
			return err
		}
	}

	for _, test := range []struct {
		name      string
		tooOld    string // the volume is on a
		hasTask   bool
		isDown    bool
		decide    func(*volumes.Catalog) error
		isRefused bool
	}{
		{name: "a move from it", tooOld: "a", decide: move, isRefused: true},
		{name: "a move to it", tooOld: "b", decide: move, isRefused: true},
		{name: "a restore on it", tooOld: "a", decide: restoreOn("a"), isRefused: true},
		{name: "a restore elsewhere, while its task runs", tooOld: "a", hasTask: true, decide: restoreOn("b"), isRefused: true},
		{name: "a restore elsewhere, after its task has ended", tooOld: "a", decide: restoreOn("b")},
		{name: "a restore elsewhere, after it has died", tooOld: "a", hasTask: true, isDown: true, decide: restoreOn("b")},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			if test.hasTask {
				c.place(1, "a")
			}
			c.holdAsTooOld(test.tooOld)
			if test.isDown {
				c.play("down " + test.tooOld)
			}

			var err error
			c.change(func(k *volumes.Catalog) error {
				err = test.decide(k)
				return nil
			})

			if (err != nil) != test.isRefused || err != nil && !strings.Contains(err.Error(), "skein upgrade --node "+test.tooOld) {
				t.Errorf("got %v, want a refusal: %v", err, test.isRefused)
			}
		})
	}
}

func TestANodeThatIsTooOldReportsWritesAndStartsNothing(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db", confFolder))
	task := b.run("db", "a", confFound("x", true))
	b.holdAsTooOld("a")

	b.lists("a", confFound("x", false))

	if wait := b.claim(task, confFound("x", false)).Wait; !strings.Contains(wait, "skein upgrade --node a") {
		t.Errorf("its claim is told %q", wait)
	}
	if b.task(task).Desired != api.TaskRunning {
		t.Error("its task was told to stop")
	}
	b.play("down a")
	b.wantNext("db", "a")
}

var downNode = &api.NodeRecord{Status: &api.NodeStatus{State: "down"}}

func TestTheWayOutOfANodeThatIsTooOldIsItsUpgrade(t *testing.T) {
	c := emptyCluster(t)
	old := &api.NodeRecord{Hostname: "a", FeatureLevel: api.MinLevel - 1}

	c.store.View(func(tx store.ReadTx) {
		if got := volumes.Open(tx, nil).WaysOut("data", old); !strings.Contains(got, "skein upgrade --node a") || strings.Contains(got, "volume mv") {
			t.Errorf("the advice is %q", got)
		}
	})
}
