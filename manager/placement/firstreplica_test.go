package placement

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestReplicasAwaitTheFirstOnAnOutsidePath(t *testing.T) {
	const path = "/srv/uploads"
	first := api.TaskID("web", 1, "", 1)
	reach := func(state api.TaskState) func(*world) {
		return func(w *world) {
			w.do(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: first, NodeId: "a", State: uint32(state)}}})
		}
	}
	claim := func(w *world) {
		var changes []*api.Change
		w.st.View(func(tx store.ReadTx) {
			catalog := volumes.Open(tx, Fits)
			found := []*volumepb.Found{{Name: path, Kind: string(volume.Bind), Id: "x", Generation: 1}}
			catalog.Claim(&volumepb.ClaimRequest{NodeId: "a", TaskId: first, Start: true, Found: found})
			changes = catalog.Changes()
		})
		w.do(changes...)
	}

	for _, test := range []struct {
		name string
		then func(*world)
		want string
	}{
		{"it is being prepared", reach(api.TaskPreparing), "a |  | "},
		{"a new leader", (*world).newTerm, "a |  | "},
		{"a local disk", claim, "a | a | a"},
		{"a network file system", reach(api.TaskRunning), "a | b | c"},
		{"it is rejected", reach(api.TaskRejected), "a | a | "},
		{"it never claims", func(w *world) { w.now = w.settle() }, "a | b | c"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			for _, node := range []string{"a", "b", "c"} {
				w.node(node, 1000, "active")
			}
			w.service("web", onOutsidePath(path, 1))
			w.tasks("web", 3)
			w.settle()
			w.want("web", "a |  | ")

			test.then(w)
			w.settle()

			w.want("web", test.want)
		})
	}

	t.Run("it fits nowhere", func(t *testing.T) {
		w := newWorld(t)
		w.node("a", 1000, "active")
		w.service("web", onOutsidePath(path, 2000))
		w.tasks("web", 3)
		w.settle()

		w.st.View(func(tx store.ReadTx) {
			for _, task := range tx.TasksByService("web") {
				if task.Status.GetErr() == "" {
					t.Errorf("replica %d is not told why it waits", task.Slot)
				}
			}
		})
	})
}

func onOutsidePath(path string, memoryMB int64) swarm.ServiceSpec {
	spec := memory(memoryMB)
	spec.Labels = map[string]string{project.LabelReader: project.ReaderCompose}
	spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(3))}
	spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: path, Target: "/uploads"}}}
	return spec
}
