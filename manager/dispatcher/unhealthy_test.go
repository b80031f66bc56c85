package dispatcher_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/reason"
)

func TestOrderForAnUnhealthyTaskFollowsItsSiblings(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		tasks := l.tasks("web", "w1", "w1")
		p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
		awaitOrder := func(want api.UnhealthyOrder) {
			assignment(p, tasks[0], func(a *api.Assignment) bool { return a.IfUnhealthy == want })
		}
		awaitOrder(api.UnhealthyOrder_ASK_LEADER)

		unhealthy := running(tasks[0])
		unhealthy.Err = "no cache"
		unhealthy.Reason = reason.Reason{Code: reason.CheckFails, Check: reason.CheckUnhealthy}.Encode()
		p.report(unhealthy)
		awaitOrder(api.UnhealthyOrder_KEEP_SERVING) // its sibling is not healthy yet
		p.report(running(tasks[1]))
		awaitOrder(api.UnhealthyOrder_END_UNLESS_WELL)
		p.report(running(tasks[0]))
		awaitOrder(api.UnhealthyOrder_ASK_LEADER)
	})
}

// Whether an unhealthy task may be replaced start-first depends on the records of its service's volumes.
func TestAnUndecodableVolumeOfAnUnhealthyServiceHoldsUpNothingElse(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		tasks := l.tasks("web", "w1", "w1")
		l.relabel("web", map[string]string{project.LabelReader: project.ReaderCompose, "skein.drain.order": "start-first"})
		l.apply(store.Collection[string]("volumes").Put("web.1/"+id("w1"), "no volume"))
		p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
		assignment(p, tasks[0], func(a *api.Assignment) bool { return a.IfUnhealthy == api.UnhealthyOrder_ASK_LEADER })
		for _, task := range tasks {
			unhealthy := running(task)
			unhealthy.Err = "no cache"
			unhealthy.Reason = reason.Reason{Code: reason.CheckFails, Check: reason.CheckUnhealthy}.Encode()
			unhealthy.NodeId = id("w1")
			l.apply(&api.Change{Kind: &api.Change_ReportTask{ReportTask: unhealthy}})
		}

		manager := &api.NodeRecord{Id: id("m2"), Hostname: "m2", Role: api.RoleManager, Availability: "active", RpcAddr: "m2:2377"}
		l.apply(&api.Change{Kind: &api.Change_PutNode{PutNode: manager}})
		until(p, "the new manager", func(m *api.ManagerMessage) (*api.ManagerList, bool) {
			return m.GetManagers(), len(m.GetManagers().GetManagers()) == 1
		})
	})
}
