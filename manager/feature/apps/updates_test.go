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

// write stores the spec, and gives the cluster a minute.
func (c *updatingCluster) write() {
	record := &api.ServiceRecord{Id: "web", SpecJson: lineage.EncodeSpec(c.spec)}
	storetest.Commit(c.t, c.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})

	for range 60 {
		time.Sleep(time.Second)
		synctest.Wait()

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

				judge := c.newJudge()
				apps := judge.find(time.Now()).report().Apps
				judge.addUpdates(apps, time.Now())

				got := apps[0].Services[0].Update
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
