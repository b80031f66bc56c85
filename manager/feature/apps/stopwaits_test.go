package apps

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/memberset"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/store/updatestate"
)

func (c *updatingCluster) stopWait(now time.Time) *health.StopWait {
	web := c.advised(c.newJudge(), now)
	proposesStartFirst := slices.ContainsFunc(web.Reasons, func(r health.Reason) bool { return r.Code == health.AwaitsStop && r.Fix != "" })
	if web.Has(health.AwaitsStop) != (web.StopWait != nil) || proposesStartFirst != (web.StopWait != nil && web.StopWait.StartFirstHelps) {
		c.t.Errorf("the reasons %+v do not fit %+v", web.Reasons, web.StopWait)
	}
	return web.StopWait
}

func (c *updatingCluster) tasksWhere(holds func(*store.Task) bool) (found []*store.Task) {
	c.store.View(func(tx store.ReadTx) {
		found = slices.DeleteFunc(tx.TasksByService("web"), func(t *store.Task) bool { return !holds(t) })
	})
	return found
}

func isStillStopping(t *store.Task) bool { return t.Live() && t.Desired > api.TaskRunning }

// A step changes a cluster of busy workers, and gives it a minute.
type step = func(*updatingCluster)

func scaleTo(replicas uint64) step {
	return func(c *updatingCluster) {
		c.spec.Mode.Replicated.Replicas = &replicas
		c.write()
	}
}

func forceUpdate(c *updatingCluster) {
	c.spec.TaskTemplate.ForceUpdate++
	c.write()
}

func drainFirstNode(c *updatingCluster) {
	change := putNode("n1", "n1")
	change.GetPutNode().Availability = "drain"
	storetest.Commit(c.t, c.store, change)
	c.write()
}

func loseStoppingNode(c *updatingCluster) {
	storetest.Commit(c.t, c.store, setStatus(c.tasksWhere(isStillStopping)[0].NodeID, "down"))
}

func nameStopFirst(c *updatingCluster) {
	storetest.Commit(c.t, c.store, updatestate.SetNamedStopFirst("web", true))
}

func rollBack(c *updatingCluster) {
	status := &api.UpdateStatus{ServiceId: "web", State: string(swarm.UpdateStateRollbackStarted), Started: time.Now().UnixNano()}
	storetest.Commit(c.t, c.store, &api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: status}})
}

func pinTo(node string) step {
	return func(c *updatingCluster) {
		c.spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.hostname==" + node}}
		c.write()
	}
}

func TestStopWaits(t *testing.T) {
	const grace = 30 * time.Minute
	global := func(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}} }
	downAndUp := []step{scaleTo(1), scaleTo(3)}

	for _, tt := range []struct {
		name      string
		edit      func(*swarm.ServiceSpec)
		steps     []step
		wantTasks int // 0: nothing is said
		wantHelps bool
	}{
		{name: "at rest"},
		{name: "scaled down", steps: []step{scaleTo(1)}},
		{name: "scaled down and up", steps: downAndUp, wantTasks: 2, wantHelps: true},
		{name: "an update", steps: []step{forceUpdate}, wantTasks: 1, wantHelps: true},
		{name: "a drain", steps: []step{drainFirstNode}, wantTasks: 1, wantHelps: true},
		{name: "a global service's update", edit: global, steps: []step{forceUpdate}, wantTasks: 1, wantHelps: true},

		{name: "start-first does not wait", steps: downAndUp,
			edit: func(s *swarm.ServiceSpec) { s.UpdateConfig.Order = swarm.UpdateOrderStartFirst }},
		{name: "the old task's node is down", steps: []step{forceUpdate, loseStoppingNode}},

		{name: "the file says stop-first", steps: []step{nameStopFirst, forceUpdate}, wantTasks: 1},
		{name: "drains are stop-first", steps: []step{drainFirstNode}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) { s.Labels["skein.drain.order"] = "stop-first" }},
		{name: "a rollback", steps: []step{forceUpdate, rollBack}, wantTasks: 1},
		{name: "a singleton moves", edit: global, steps: []step{pinTo("n1"), func(c *updatingCluster) {
			c.isBusy = false
			c.write()
			c.isBusy = true
		}, pinTo("n2")}, wantTasks: 1},
		{name: "a member of a set", steps: []step{forceUpdate}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) {
				s.Labels[memberset.Label] = "db"
				s.Mode.Replicated.Replicas = new(uint64(1))
			}},
		{name: "the only writer of a volume", steps: []step{forceUpdate}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) {
				s.Mode.Replicated.Replicas = new(uint64(1))
				s.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}}
			}},
		{name: "a host port", steps: []step{forceUpdate}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) {
				port := swarm.PortConfig{Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: swarm.PortConfigPublishModeHost}
				s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{port}}
			}},
		{name: "the host's network", steps: []step{forceUpdate}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) {
				s.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: store.NetworkHost}}
			}},
		{name: "one replica a node", steps: []step{forceUpdate}, wantTasks: 1,
			edit: func(s *swarm.ServiceSpec) { s.TaskTemplate.Placement = &swarm.Placement{MaxReplicas: 1} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withUpdatingCluster(t, func(c *updatingCluster) {
				c.isBusy = true
				c.spec.UpdateConfig.Order = swarm.UpdateOrderStopFirst
				c.spec.TaskTemplate.ContainerSpec.StopGracePeriod = new(grace)
				if tt.edit != nil {
					tt.edit(&c.spec)
				}
				c.write()
				for _, step := range tt.steps {
					step(c)
				}

				got := c.stopWait(time.Now())
				if tt.wantTasks == 0 {
					if got != nil {
						c.t.Errorf("got %+v, want nothing", got)
					}
					return
				}
				if got == nil || got.Tasks != tt.wantTasks || got.StartFirstHelps != tt.wantHelps {
					c.t.Fatalf("got %+v, want %d tasks and StartFirstHelps %v", got, tt.wantTasks, tt.wantHelps)
				}

				toldToStop := time.Unix(0, c.tasksWhere(isStillStopping)[0].Updated)
				if !got.GraceEnds.Equal(toldToStop.Add(grace)) {
					c.t.Errorf("the grace period ends %v after the order to stop, want %v", got.GraceEnds.Sub(toldToStop), grace)
				}
				if early := c.stopWait(toldToStop.Add(routineStop - time.Millisecond)); early != nil {
					c.t.Errorf("a stop that has just begun gets %+v", early)
				}

				if got.StartFirstHelps {
					checkStartFirstEndsTheWait(c)
				}
			})
		})
	}
}

func checkStartFirstEndsTheWait(c *updatingCluster) {
	waiting := c.tasksWhere(func(t *store.Task) bool { return t.Desired == api.TaskReady })
	c.spec.UpdateConfig.Order = swarm.UpdateOrderStartFirst
	c.write()

	for _, waited := range waiting {
		runs := func(t *store.Task) bool {
			return t.ID == waited.ID && t.State == api.TaskRunning && t.Desired == api.TaskRunning
		}
		if len(c.tasksWhere(runs)) == 0 {
			c.t.Errorf("with start-first, task %s still does not run", waited.ID)
		}
	}
	if still := c.stopWait(time.Now()); still != nil {
		c.t.Errorf("with start-first, there is still %+v", still)
	}
}

func TestHowLongAStopMayTake(t *testing.T) {
	for _, tt := range []struct {
		name         string
		period, left time.Duration
		takesClients bool
		want         string // the end of the text
	}{
		{name: "a worker", period: time.Hour, left: 29*time.Minute + 20*time.Second, want: "another 29m20s (stop_grace_period: 1h)"},
		{name: "about to be killed", period: 10 * time.Second, left: -time.Second, want: "another 1s (stop_grace_period: 10s)"},
		{name: "a server", period: 10 * time.Minute, left: time.Minute, takesClients: true,
			want: "of 10m begins only when open connections have ended"},
		{name: "its signal was put off", period: 10 * time.Second, left: -time.Minute, takesClients: true,
			want: "of 10s begins only when open connections have ended"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := describeStopWait(1, tt.period, tt.left, tt.takesClients); !strings.HasSuffix(got, tt.want) {
				t.Errorf("got %q, want it to end with %q", got, tt.want)
			}
		})
	}
}
