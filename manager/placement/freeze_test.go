package placement

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/decision"
)

func TestFrozenServiceIsNotPreempted(t *testing.T) {
	w := newWorld(t)
	w.node("a", 1000, "active")
	w.service("low", labelled(memory(600), api.LabelFreeze, "on"))
	w.tasks("low", 1)
	w.settle()
	w.service("high", labelled(memory(600), setting.Priority.Name, "7"))
	w.tasks("high", 1)
	w.settle()
	w.want("high", "no suitable node (insufficient resources on 1 node: 600 MiB memory)")
	w.service("low", memory(600))
	w.settle()
	w.st.View(func(tx store.ReadTx) {
		if list := decision.List(tx); len(list) != 1 || list[0].Action != "preempt" || list[0].Object != "low" {
			t.Errorf("decisions after the freeze: %v", list)
		}
	})
}
