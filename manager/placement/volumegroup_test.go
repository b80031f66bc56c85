package placement

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

// TestVolumeGroupWithoutHomes: the first task chooses the node, also when it has ended, until that node is removed. Stacks do not mix.
func TestVolumeGroupWithoutHomes(t *testing.T) {
	w := newWorld(t)
	start := func(service, stack string, tasks int) {
		w.service(service, swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: map[string]string{api.StackLabel: stack, store.LabelVolumeGroup: "g"}}})
		w.tasks(service, tasks)
		w.settle()
	}
	w.node("a", 1000, "active")
	start("job", "shop", 1)
	w.do(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: api.TaskID("job", 1, "", 1), State: uint32(api.TaskComplete), NodeId: "a"}}})
	w.node("a", 1000, "drain")
	w.node("b", 1000, "active")
	w.node("c", 1000, "active")
	w.newTerm()
	start("web", "shop", 2)
	if got := w.show("web"); strings.Count(got, "drained; its volume group g runs on node a)") != 2 {
		t.Errorf("web: %s", got)
	}
	start("other", "bank", 3)
	w.want("other", "b | b | b")
	w.do(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: "a"}})
	w.settle()
	w.want("web", "c | c")
}
