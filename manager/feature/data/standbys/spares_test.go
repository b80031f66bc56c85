package standbys

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

func (c *cluster) forgetData() {
	c.decide(func(k *volumes.Catalog) error { return k.Forget(k.On("data", "a"), true) })
}

func (c *cluster) deleteOnNode(name string) {
	c.takeAway("a", name)
	c.report("a", &volumepb.Stamp{Name: name, Id: name, Generation: 1})
}

func (c *cluster) restoreOn(node string) {
	c.put(node, "data", "restored", 1)
	c.decide(func(k *volumes.Catalog) error {
		_, err := k.Adopt(volume.Request{Name: "data", Node: node, Force: true}, time.Now())
		return err
	})
}

// fate says what the next jobs do with the copy of a volume on node b.
func (c *cluster) fate(name string) (fate string) {
	c.tidy()
	c.change(name, func(set *volumeSet, source primary) {
		_, outdated := set.outdatedCopies(source, c.now)
		switch r := set.records[name]; {
		case slices.Contains(r.ToKeep, "b") && r.Holders == nil:
			fate = "spare"
		case set.inOrder(source) && slices.Contains(outdated, name):
			fate = "deleted"
		case r.Node == "b":
			fate = "standby"
		}
	})
	return fate
}

func TestFateOfStandbyCopy(t *testing.T) {
	for _, test := range []struct {
		name   string
		events func(*cluster)
		want   string
	}{
		{"in order", func(*cluster) {}, "standby"},
		{"its node is down", func(c *cluster) { c.mark("a", "down") }, "standby"},
		{"its node is removed", func(c *cluster) {
			c.mark("a", "down")
			c.commit(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: "a"}})
		}, "standby"},
		{"the source vanishes", func(c *cluster) {
			c.disks["a"] = nil
			c.report("a")
		}, "standby"},
		{"the source is moved", func(c *cluster) {
			c.decide(func(k *volumes.Catalog) error {
				return k.Move(&api.VolumeMove{Volumes: []string{"data", "log"}, FromNode: "a", ToNode: "c"})
			})
		}, "standby"},
		{"the dead copy is removed", func(c *cluster) {
			c.mark("a", "down")
			c.forgetData()
		}, "spare"},
		{"the source is deleted on its node", func(c *cluster) { c.deleteOnNode("data") }, "spare"},
		{"restored elsewhere", func(c *cluster) { c.restoreOn("c") }, "spare"},
		{"restored in place", func(c *cluster) { c.restoreOn("a") }, "spare"},
		{"restored on the standby's node", func(c *cluster) { c.restoreOn("b") }, "spare"},
		{"reset", func(c *cluster) {
			c.decide(func(k *volumes.Catalog) error {
				_, err := k.Reset(volume.Request{Name: "data", Node: "c"}, time.Now())
				return err
			})
		}, "spare"},
		{"restored before the first round is recorded", func(c *cluster) {
			c.change("data", func(set *volumeSet, _ primary) {
				for _, r := range set.records {
					r.snapshot = snapshot{}
				}
			})
			c.restoreOn("c")
		}, "spare"},
		{"the setting ends", (*cluster).removeService, "deleted"},
		{"the setting ends while the source's node is down", func(c *cluster) {
			c.mark("a", "down")
			c.removeService()
		}, "standby"},
		{"the stack is removed with its volumes while the standby's node is down", func(c *cluster) {
			c.mark("b", "down")
			c.removeService()
			c.tidy()
			c.deleteOnNode("data")
			c.tidy()
			c.mark("b", "ready")
		}, "deleted"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			test.events(c)
			for _, name := range []string{"data", "log"} {
				if got := c.fate(name); got != test.want {
					t.Errorf("the copy of %s: got %q, want %q", name, got, test.want)
				}
			}
		})
	}
}

func TestSourceDiesAfterItsSettingHasEnded(t *testing.T) {
	c := newProtectedCluster(t)
	c.removeService()
	c.tidy()
	c.mark("a", "down")
	c.tidy()
	c.forgetData()
	if got := c.fate("data"); got != "spare" {
		t.Errorf("got %q", got)
	}
}

func TestCopyWaitsForItsNode(t *testing.T) {
	for want, hinder := range map[string]func(*cluster){
		"when that node is back":     func(c *cluster) { c.mark("b", "down") },
		"when that node is upgraded": func(c *cluster) { c.holdAsTooOld("b") },
	} {
		t.Run(want, func(t *testing.T) {
			c := newProtectedCluster(t)
			hinder(c)
			c.restoreOn("a")
			c.change("data", func(set *volumeSet, source primary) {
				if set.beginRound(source, set.tx.Node("b")) == nil {
					t.Error("a round may overwrite it")
				}
				if new(Server).keepJob(set).Run != nil {
					t.Error("the node is asked to keep it")
				}
			})
			if got := c.status("data"); got.Node != "" || !strings.HasSuffix(got.PendingSpare, want) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestStateFromBetweenTwoCopiesIsHeld(t *testing.T) {
	c := newProtectedCluster(t)
	c.change("data", func(set *volumeSet, _ primary) {
		for _, r := range set.records {
			r.forgetHolder("b")
		}
	})
	var restored *api.ClusterRecord
	c.store.View(func(tx store.ReadTx) { restored = proto.CloneOf(tx.Cluster()) })
	restored.Generation++
	c.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: restored}})
	if got := c.status("data").Problem; got != feature.HeldAdvice {
		t.Errorf("got %q", got)
	}

	c.removeService()
	c.tidy()
	c.store.View(func(tx store.ReadTx) {
		if left := records.Names(tx, ""); len(left) > 0 {
			t.Errorf("records outlive their setting: %q", left)
		}
	})
}
