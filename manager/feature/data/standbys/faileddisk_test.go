package standbys

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
)

// newLeasedCluster has a snapshot of this moment, a lease of 30 s, and so a max-loss of 160 s.
func newLeasedCluster(t *testing.T) *cluster {
	c := newProtectedCluster(t)
	c.now = time.Now()
	c.copyTo("b")
	c.lease("30s")
	return c
}

// renewAfter lets time pass, and has node a name the volumes whose disk has failed.
func (c *cluster) renewAfter(wait time.Duration, failed ...string) {
	time.Sleep(wait)
	c.now = time.Now()
	server := leases.New(feature.Env{Store: c.store, Linearize: func(context.Context) error { return nil }})
	_, err := server.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a", OnFailedDisk: failed})
	c.must(err)
}

func (c *cluster) setCondition(node string, kind api.NodeCondition_Kind) {
	status := &api.NodeStatus{NodeId: node, State: "ready", Conditions: api.Conditions{{Kind: kind}}}
	c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
}

func (c *cluster) nextStandbyJob() (kind string) {
	c.change("data", func(set *volumeSet, _ primary) {
		if job := new(Server).standbyJob(set, c.now); job.Run != nil {
			kind = job.Kind
		}
	})
	return kind
}

// The disk of both volumes is reported as failed 5 s after the snapshot.
func TestFailedDisk(t *testing.T) {
	const second = time.Second
	for name, test := range map[string]struct {
		then func(*cluster)
		job  string
		loss time.Duration
	}{
		"the loss does not grow":     {func(c *cluster) { c.renewAfter(time.Hour, "data", "log") }, "failover", 5 * second},
		"one volume takes writes":    {func(c *cluster) { c.renewAfter(0, "log") }, "failover", 35 * second},
		"beyond max-loss":            {func(c *cluster) { c.renewAfter(200*second, "log") }, "", 235 * second},
		"the disk is repaired":       {func(c *cluster) { c.renewAfter(second) }, "standby", 0},
		"the standby is down":        {func(c *cluster) { c.mark("b", "down") }, "", 5 * second},
		"the standby's disk is dead": {func(c *cluster) { c.setCondition("b", api.NodeCondition_DISK_FAILED) }, "", 5 * second},
		"failover is turned off":     {func(c *cluster) { c.lease("off") }, "standby", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newLeasedCluster(t)
			c.renewAfter(5*second, "data", "log")
			test.then(c)
			if job, loss := c.nextStandbyJob(), c.status("data").Loss; job != test.job || loss != test.loss {
				t.Errorf("%s: got the job %q and a loss of %v, want %q and %v", name, job, loss, test.job, test.loss)
			}
		})
	}
}

func TestNoConditionOfTheNodeEndsALease(t *testing.T) {
	c := newLeasedCluster(t)
	for kind, name := range api.NodeCondition_Kind_name {
		c.setCondition("a", api.NodeCondition_Kind(kind))
		c.tidy()
		if job := c.nextStandbyJob(); job == "failover" || c.status("data").Failover == 0 {
			t.Errorf("%s: got the job %q and %+v", name, job, c.status("data"))
		}
	}
}

func TestFailoverFromAnUnreadableDiskIsReported(t *testing.T) {
	c := newLeasedCluster(t)
	c.renewAfter(0, "data", "log")
	var planned primary
	c.change("data", func(_ *volumeSet, source primary) { planned = source })
	c.disks["a"] = nil
	c.report("a")
	c.change("data", func(set *volumeSet, _ primary) {
		_, err := set.verifyUnchanged(planned)
		c.must(err)
	})
	c.failOverTo("b")
	if c.status("data").FailedOver == "" {
		t.Error("the loss is not reported")
	}
	c.now = c.now.Add(unreadableReport)
	c.tidy()
	if got := c.status("data").FailedOver; got != "" {
		t.Errorf("it is still reported: %s", got)
	}
}

func TestForceGivesUpOnlyTasksThatWereToldToStop(t *testing.T) {
	c := newProtectedCluster(t)
	task := api.TaskID("db", 1, "", 2)
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: "db", Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 2}}}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{"a"}}}})
	blocksSuccessor := func() (blocks bool) {
		var changes []*api.Change
		c.change("data", func(set *volumeSet, _ primary) { changes = set.orphanStuckTasks("a") })
		c.commit(changes...)
		c.change("data", func(set *volumeSet, _ primary) {
			blocks = set.tx.CheckVolumeMove(&api.VolumeMove{FromNode: "a", ToNode: "b", Volumes: set.names}) != nil
		})
		return blocks
	}
	if !blocksSuccessor() {
		t.Error("a task that is to run was given up")
	}
	c.failOverTo("b")
	if blocksSuccessor() {
		t.Error("the next task still waits for the old one")
	}
}

func TestStandbyAvoidsABadDisk(t *testing.T) {
	for name, test := range map[string]struct {
		full       []string
		roundError string
		failsOver  bool
		want       string
	}{
		"rounds still succeed":              {full: []string{"b"}, want: "b"},
		"rounds fail":                       {full: []string{"b"}, roundError: "no space", want: "c"},
		"no node is better":                 {full: []string{"b", "c"}, roundError: "no space", want: "b"},
		"the volume has left a's dead disk": {failsOver: true, want: "c"},
	} {
		c := newLeasedCluster(t)
		for _, node := range test.full {
			c.setCondition(node, api.NodeCondition_DISK_FULL)
		}
		if test.failsOver {
			c.renewAfter(0, "data", "log")
			c.failOverTo("b")
		}
		c.change("data", func(set *volumeSet, source primary) {
			set.records["data"].Error = test.roundError
			if got, err := set.chooseNode(source, c.now); got.GetId() != test.want {
				t.Errorf("%s: got %q (%v), want %q", name, got.GetId(), err, test.want)
			}
		})
	}
}
