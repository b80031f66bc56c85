package dispatcher_test

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/store/dependson"
)

func TestAssignedTaskLearnsWhatItDependsOn(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		inStack := []byte(`{"Name":"web","Labels":{"` + api.StackLabel + `":"shop"}}`)
		l.apply(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id("web"), SpecJson: inStack}}})
		p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
		isTold := func(want ...string) {
			assignment(p, task, func(a *api.Assignment) bool { return slices.Equal(a.DependsOn, want) })
		}
		isTold()
		l.apply(dependson.Stacks.Put("shop", dependson.Graph{"web": {"api"}, "api": {"db"}}))
		isTold("api", "db")
		l.apply(dependson.Stacks.Delete("shop"))
		isTold()
	})
}
