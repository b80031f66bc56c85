package volumes_test

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// runGlobal starts the task of a global service on a node's own copy of the volume "data".
func (b blog) runGlobal(service, node string) (task string) {
	b.Helper()
	b.tasks++
	task = api.TaskID(service, 0, node, b.tasks)
	create := &api.TaskCreate{ServiceId: service, Revision: 1, Items: []*api.TaskCreate_Item{{NodeId: node, Generation: b.tasks}}}
	b.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})

	if wait := b.claim(task, found("id-"+node, "1")...).Wait; wait != "" {
		b.Fatal(wait)
	}
	b.reach(task, api.TaskRunning)
	return task
}

func TestWhatAnAdoptionDoesToTheOtherNodeOfAGlobalService(t *testing.T) {
	adopt := volume.Request{Name: "data", Node: "a", Force: true}
	restore := volume.Request{Name: "data", Node: "a", Spare: restoredData, Force: true}

	for _, test := range []struct {
		name    string
		request volume.Request
		// onlyOnB is set if the global service has not run on node a, and excluded if it may no longer run on node b.
		onlyOnB, excluded bool
		// shared is set if a replicated service uses the copy on node b too.
		shared bool
		down   bool // node b
		// untouched means that the task on node b goes on, and kept that the outcome calls its copy a spare.
		untouched, kept bool
	}{
		{name: "adopt", request: adopt, untouched: true},
		{name: "restore", request: restore, untouched: true},
		{name: "restore while the other node is down", request: restore, down: true, untouched: true},
		{name: "a replicated service follows", request: restore, shared: true},
		{name: "its only copy, where it still runs", request: restore, onlyOnB: true},
		{name: "its only copy, where it may not run", request: restore, onlyOnB: true, excluded: true, kept: true},
		{name: "one of two, where it may not run", request: adopt, excluded: true, kept: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			agent := blogService("agent", namedData)
			agent.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}}
			b.put(agent)

			taskOnB := b.runGlobal("agent", "b")
			if test.shared {
				b.put(blogService("db", namedData))
				b.run("db", "b", found("id-b", "1")...)
			}
			if test.onlyOnB {
				b.report("a: " + restoredData + " r 1")
			} else {
				b.runGlobal("agent", "a")
				b.report("a: data id-a 1, " + restoredData + " r 1")
			}

			if test.down {
				b.play("down b")
			}

			var out volume.Outcome
			var changes []*api.Change
			b.read(func(tx store.ReadTx, _ *volumes.Catalog) {
				k := volumes.Open(tx, func(_ *swarm.ServiceSpec, n *store.Node) bool { return !test.excluded || n.Id != "b" })
				var err error
				if out, err = k.Adopt(test.request, b.now); err != nil {
					t.Error(err)
				}
				changes = k.Changes()
			})
			b.commit(changes...)

			if kept := slices.Contains(out.Kept, "b"); kept != test.kept {
				t.Errorf("the outcome has spares on %v", out.Kept)
			}

			var state volume.State
			b.read(func(_ store.ReadTx, k *volumes.Catalog) { state = k.On("data", "b").State })
			goesOn := b.task(taskOnB).Desired == api.TaskRunning
			if goesOn != test.untouched || (state == volume.Ready) != test.untouched {
				t.Errorf("the copy on node b is %s, and its task goes on: %v", state, goesOn)
			}
		})
	}
}
