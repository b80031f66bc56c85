package dispatcher_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store/updatestate"
)

func TestKeptTaskIsOutOfRotationWhileItsSuccessorServes(t *testing.T) {
	next := api.TaskID(id("web"), 1, "", 2)
	for name, event := range map[string]*api.Change{
		"the successor crashes":     {Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: next, NodeId: id("w1"), State: uint32(api.TaskFailed)}}},
		"the successor looks worse": updatestate.SetRecall(id("web"), &route.Split{Revisions: []uint64{2}, Recall: true}),
		"the deploy is rolled back": updatestate.SetKeepsFallback(id("web"), false),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("w1")
				old := l.tasks("web", "w1")[0]
				p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
				defer p.cancel()
				p.report(running(old))
				endpointIn(p, "ready", old)

				create := &api.TaskCreate{ServiceId: id("web"), Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, NodeId: id("w1"), Generation: 2}}}
				l.apply(updatestate.SetKeepsFallback(id("web"), true), &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
				endpointIn(p, "starting", next)
				p.report(running(next))
				endpointIn(p, "draining", old)

				l.apply(event)
				endpointIn(p, "ready", old)
			})
		})
	}
}
