package alerts

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

func TestReplicasThatAreUnhealthyTogether(t *testing.T) {
	simulate(t, func(w *world) {
		w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{
			Id: "web", SpecJson: []byte(`{"Name":"web","Mode":{"Replicated":{"Replicas":2}},"TaskTemplate":{"ContainerSpec":{"Image":"app"}}}`),
		}}})
		w.term(time.Minute)
		var tasks []*store.Task
		w.Store.View(func(tx store.ReadTx) { tasks = tx.Tasks() })
		report := func(t *store.Task, why reason.Reason) {
			status := &api.TaskReport{TaskId: t.ID, NodeId: "n", State: uint32(api.TaskRunning), Message: string(why.Check), Reason: why.Encode()}
			w.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: status}})
		}
		unhealthy := reason.Reason{Code: reason.CheckFails, Check: reason.CheckUnhealthy}

		report(tasks[0], unhealthy)
		w.term(2 * time.Minute)
		report(tasks[1], unhealthy)
		w.term(2*time.Minute, "firing unhealthy")
		report(tasks[0], reason.Reason{})
		w.term(5 * time.Minute)
		report(tasks[1], reason.Reason{})
		w.term(5*time.Minute, "resolved unhealthy")
	})
}
