package apps

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/drive"
	"skein/manager/lineage"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// updatingCluster has the real controllers under virtual time, and one service, "web". Its nodes do what a task's image is called.
type updatingCluster struct {
	*cluster
	spec swarm.ServiceSpec
	// isBusy keeps running tasks from ending when they are told to.
	isBusy bool
}

const (
	crashingImage = "crashes"
	slowImage     = "never-ready"
	missingImage  = "missing"
)

func withUpdatingCluster(t *testing.T, test func(*updatingCluster)) {
	synctest.Test(t, func(t *testing.T) {
		s, proposer := storetest.New()
		proposer.SetClock(time.Now)
		storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: tx.Cluster()}})
		})
		for _, id := range nodeIDs {
			storetest.Commit(t, s, putNode(id, id), setStatus(id, "ready"))
		}

		ctx, cancel := context.WithCancel(t.Context())
		var controllers sync.WaitGroup
		for _, controller := range orchestrator.Controllers(nil) {
			controllers.Go(func() { _ = loop.Run(ctx, s, controller) })
		}
		defer controllers.Wait()
		defer cancel()

		test(&updatingCluster{cluster: &cluster{t: t, store: s}, spec: swarm.ServiceSpec{
			Annotations:  swarm.Annotations{Name: "web", Labels: map[string]string{api.StackLabel: "shop"}},
			Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(3))}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:1"}},
			UpdateConfig: &swarm.UpdateConfig{Parallelism: 1, Order: swarm.UpdateOrderStartFirst},
		}})
	})
}

// advised returns the service as "skein status" gets it. It fails the test if advice changes a state, or reaches alerts and metrics.
func (c *updatingCluster) advised(judge *Judge, now time.Time) health.Service {
	plain, _ := judge.Report(c.t.Context(), now)
	report, err := judge.ReportWithAdvice(c.t.Context(), now)
	if err != nil {
		c.t.Fatal(err)
	}

	web, unadvised := report.Apps[0].Services[0], plain.Apps[0].Services[0]
	if web.State != unadvised.State || report.Apps[0].State != plain.Apps[0].State {
		c.t.Errorf("advice has turned %+v into %+v", plain.Apps, report.Apps)
	}
	if unadvised.Has(health.Updating, health.AwaitsStop, health.SpreadLost) {
		c.t.Errorf("alerts and metrics pay for %+v", unadvised.Reasons)
	}
	return web
}

// write stores the spec, and gives the cluster a minute.
func (c *updatingCluster) write() {
	record := &api.ServiceRecord{Id: "web", SpecJson: lineage.EncodeSpec(c.spec)}
	storetest.Commit(c.t, c.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})

	for range 60 {
		synctest.Sleep(time.Second)

		var reports []*api.Change
		c.store.View(func(tx store.ReadTx) {
			for _, t := range tx.Tasks() {
				if c.isBusy && t.State == api.TaskRunning && t.Desired > api.TaskRunning {
					continue
				}
				if report := nextReport(tx, t); report != nil {
					reports = append(reports, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
				}
			}
		})
		for _, report := range reports {
			storetest.Commit(c.t, c.store, report)
		}
	}
	synctest.Wait()
}

// nextReport returns what the node of a task has to say, or nil.
func nextReport(tx store.ReadTx, t *store.Task) *api.TaskReport {
	if !t.Live() || t.State < api.TaskAssigned {
		return nil
	}

	report := &api.TaskReport{TaskId: t.ID, NodeId: t.NodeID, State: uint32(min(t.Desired, api.TaskShutdown))}
	switch image := containerOf(tx.Service(t.ServiceID).Revs[t.Revision]).Image; {
	case t.Desired > api.TaskRunning:
	case image == missingImage:
		report.State = uint32(api.TaskPreparing)
		report.Err = "no such image"
	case t.Desired < api.TaskRunning:
	case image == slowImage:
		report.State = uint32(api.TaskStarting)
	case image == crashingImage:
		report.State = uint32(api.TaskFailed)
		report.Err = "it failed"
		report.Reason = reason.Reason{Code: reason.Exited}.Encode()
	}
	if report.State > uint32(t.State) {
		return report
	}

	due, _ := orchestrator.DueReport(tx, t, time.Now().UnixNano())
	return due
}

func TestUnfinishedUpdates(t *testing.T) {
	type edit = func(*swarm.ServiceSpec)
	image := func(name string) edit {
		return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = name }
	}
	fitsNoNode := func(s *swarm.ServiceSpec) {
		s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.labels.gpu==yes"}}
	}
	slowly := func(s *swarm.ServiceSpec) { s.UpdateConfig.Delay = time.Hour }
	global := func(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}} }
	canary := func(s *swarm.ServiceSpec) {
		s.Labels[route.Label] = "shop.test:80"
		s.Labels[rollout.LabelCanary] = "on"
	}

	setState := func(state swarm.UpdateState) *api.Change {
		status := &api.UpdateStatus{ServiceId: "web", State: string(state)}
		return &api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: status}}
	}
	stopStack := stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{"web"}})

	for _, tt := range []struct {
		name          string
		first, update []edit
		then          *api.Change
		want          *health.Update // with the beginning of its detail
	}{
		{name: "none yet"},
		{name: "finished", update: []edit{image("app:2")}},
		{name: "fits no node", update: []edit{image("app:2"), fitsNoNode},
			want: &health.Update{Wanted: 3, Wait: health.WaitsForNode, Detail: "waiting: no suitable node"}},
		{name: "a task that starts does not count", update: []edit{image(slowImage)},
			want: &health.Update{Wanted: 3, Wait: health.WaitsForStart, Detail: "waiting for a new task"}},
		{name: "the pull fails", update: []edit{image(missingImage)},
			want: &health.Update{Wanted: 3, Wait: health.WaitsForStart, Detail: "waiting: last error: no such image"}},
		{name: "between two batches", update: []edit{image("app:2"), slowly},
			want: &health.Update{UpToDate: 1, Wanted: 3, Wait: health.WaitsForDelay, Detail: "waiting for update_config.delay"}},
		{name: "global", first: []edit{global}, update: []edit{image("app:2"), slowly},
			want: &health.Update{UpToDate: 1, Wanted: 3, Wait: health.WaitsForDelay, Detail: "waiting for update_config.delay"}},
		{name: "canary", first: []edit{canary}, update: []edit{image("app:2")},
			want: &health.Update{UpToDate: 1, Wanted: 3, Wait: health.WaitsForCanary, Detail: "canary: "}},
		{name: "a canary that fits no node", first: []edit{canary}, update: []edit{image("app:2"), fitsNoNode},
			want: &health.Update{Wanted: 3, Wait: health.WaitsForNode, Detail: "waiting: no suitable node"}},
		{name: "paused", update: []edit{image(crashingImage)}, want: &health.Update{Paused: true, Wanted: 3}},
		{name: "rollback", update: []edit{image("app:2"), slowly}, then: setState(swarm.UpdateStateRollbackStarted),
			want: &health.Update{Rollback: true, UpToDate: 1, Wanted: 3, Wait: health.WaitsForStart, Detail: "waiting for a new task"}},
		{name: "paused rollback", update: []edit{image("app:2"), slowly}, then: setState(swarm.UpdateStateRollbackPaused),
			want: &health.Update{Rollback: true, Paused: true, UpToDate: 1, Wanted: 3}},
		{name: "stopped", update: []edit{image(crashingImage)}, then: stopStack},
		{name: "no replicas", first: []edit{func(s *swarm.ServiceSpec) { *s.Mode.Replicated.Replicas = 0 }}, then: setState(swarm.UpdateStatePaused)},
		{name: "job", first: []edit{func(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}} }},
			then: setState(swarm.UpdateStatePaused)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withUpdatingCluster(t, func(c *updatingCluster) {
				for _, edits := range [][]edit{tt.first, tt.update} {
					for _, edit := range edits {
						edit(&c.spec)
					}
					c.write()
				}
				if status := tt.then.GetUpdateStatus(); status != nil {
					status.Started = time.Now().UnixNano()
				}
				if tt.then != nil {
					storetest.Commit(c.t, c.store, tt.then)
					synctest.Wait()
				}

				web := c.advised(c.newJudge(), time.Now())
				if web.Has(health.Updating) != (tt.want != nil) {
					c.t.Errorf("the reasons are %+v", web.Reasons)
				}

				got := web.Update
				if got != nil && tt.want != nil && tt.want.Detail != "" && strings.HasPrefix(got.Detail, tt.want.Detail) {
					got.Detail = tt.want.Detail
				}
				if !reflect.DeepEqual(got, tt.want) {
					c.t.Errorf("got %+v, want %+v", got, tt.want)
				}
			})
		})
	}
}

func TestDescribeUpdate(t *testing.T) {
	noNode := &health.Update{Wanted: 3, Wait: health.WaitsForNode, Detail: "waiting: no suitable node"}
	delay := &health.Update{UpToDate: 1, Wanted: 3, Wait: health.WaitsForDelay, Detail: "waiting for update_config.delay"}
	start := &health.Update{Wanted: 3, Wait: health.WaitsForStart, Detail: "waiting for a new task to be ready"}

	for _, tt := range []struct {
		name        string
		update      *health.Update
		otherReason health.Code
		want        string
	}{
		{name: "waiting", update: noNode, want: "update: 0 of 3 tasks have the new version; waiting: no suitable node"},
		{name: "paused", update: &health.Update{Paused: true, Wanted: 3}, want: "paused update: 0 of 3 tasks have the new version"},
		{name: "rollback", update: &health.Update{Rollback: true, UpToDate: 2, Wanted: 3}, want: "rollback: 2 of 3 tasks have the earlier version"},
		{name: "a reason names the wait", update: noNode, otherReason: health.FewTasks, want: "update: 0 of 3 tasks have the new version"},
		{name: "a reason is about something else", update: delay, otherReason: health.FewTasks,
			want: "update: 1 of 3 tasks have the new version; waiting for update_config.delay"},
		{name: "a wait for a stop is said once", update: start, otherReason: health.AwaitsStop, want: "update: 0 of 3 tasks have the new version"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := describeUpdate(health.Service{Update: tt.update, Reasons: []health.Reason{{Code: tt.otherReason}}}); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestUpdateOfAStuckDeployIsSaidOnce(t *testing.T) {
	withUpdatingCluster(t, func(c *updatingCluster) {
		c.write()
		c.spec.TaskTemplate.ContainerSpec.Image = slowImage
		c.write()

		for stuckOn, wantsReason := range map[string]bool{"web": false, "db": true} {
			v := c.newJudge().find(time.Now()).services["web"]
			c.store.View(func(tx store.ReadTx) { v.update(tx, drive.Stall{Service: stuckOn}) })
			if v.Update == nil || v.Has(health.Updating) != wantsReason {
				c.t.Errorf("the deploy is stuck on %s: got %+v", stuckOn, v.Service)
			}
		}
	})
}
