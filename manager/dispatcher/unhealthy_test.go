package dispatcher_test

import (
	"testing"

	"skein/manager/api"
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
		awaitOrder(api.UnhealthyOrder_END_AT_ONCE)
		l.changeCluster(func(c *api.ClusterRecord) { c.FeatureLevel = api.LevelConditions })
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
