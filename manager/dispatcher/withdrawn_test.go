package dispatcher_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store/updatestate"
)

func TestRecalledVersionWithoutRoutesLeavesRotationAndReturns(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
		defer p.cancel()
		p.report(running(task))
		endpointIn(p, "ready", task)

		l.apply(updatestate.SetRecall(id("web"), &route.Split{Revisions: []uint64{1}, Recall: true}))
		endpointIn(p, "draining", task)

		l.apply(updatestate.SetRecall(id("web"), nil))
		endpointIn(p, "ready", task)
	})
}
