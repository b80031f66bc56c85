package placement

import (
	"reflect"
	"testing"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
)

func TestRemovedServiceIsForgottenWithItsLastTask(t *testing.T) {
	w := newWorld(t)
	p := New()
	w.driver = loop.NewDriver(w.st, p)
	w.node("a", 100, "active")
	w.service("web", memory(10))
	w.tasks("web", 2)
	w.settle()
	var tasks []*store.Task
	w.st.View(func(tx store.ReadTx) { tasks = tx.TasksByService("web") })

	w.do(&api.Change{Kind: &api.Change_DeleteService{DeleteService: "web"}})
	w.settle()
	for _, task := range tasks {
		w.end(task)
		w.settle()
	}

	// The scheduler's interface does not show what it remembers.
	remembered := reflect.ValueOf(p.sched).Elem().FieldByName("services").Len()
	if remembered+len(p.reqs)+len(p.failures) > 0 {
		t.Errorf("%d services, %d requirements and %d lists of failures are left", remembered, len(p.reqs), len(p.failures))
	}
}
