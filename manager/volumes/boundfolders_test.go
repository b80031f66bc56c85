package volumes_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestRunningTasksAreRecordedWithTheirBoundFolder(t *testing.T) {
	for _, test := range []struct {
		name     string
		nodes    []string // of the replicas
		readOnly bool
		home     string
		want     string // the node that the first replica waits for
		claims   bool   // its next task claims the folder
	}{
		{name: "one replica", nodes: []string{"a"}, want: "a", claims: true},
		{name: "replicas on one node", nodes: []string{"a", "a"}, want: "a", claims: true},
		{name: "replicas on two nodes", nodes: []string{"a", "b"}},
		{name: "read-only", nodes: []string{"a"}, readOnly: true},
		{name: "let go", nodes: []string{"a"}, home: "off", claims: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := blog{emptyCluster(t)}
			bound := volumeOn("none", "bind", "/srv/data")
			bound.ReadOnly = test.readOnly
			service := blogService("db", bound)
			service.Labels[store.LabelVolumeHome] = test.home
			b.scale(service, uint64(len(test.nodes)))
			var tasks []string
			for i, node := range test.nodes {
				tasks = append(tasks, b.assignSlot("db", uint64(i+1), node))
				b.reach(tasks[i], api.TaskRunning)
			}

			b.recordUses()

			for _, task := range tasks {
				if b.task(task).Desired > api.TaskRunning {
					t.Errorf("task %s was told to stop", task)
				}
				b.reach(task, api.TaskFailed)
			}
			b.wantNext("db", test.want)
			if folders := b.claim(b.assign("db", "a")).BoundFolders; (len(folders) > 0) != test.claims {
				t.Errorf("the next task is to claim %q", folders)
			}
		})
	}
}

// recordUses does what the leader does, with nodes that all have the folder.
func (b blog) recordUses() {
	var uses []volumes.FolderUse
	b.read(func(_ store.ReadTx, k *volumes.Catalog) { uses = k.UnrecordedUses() })
	for _, use := range uses {
		b.lists(use.Node, &volumepb.Found{Name: use.Folder, Kind: string(volume.Bind), Id: use.Node, Generation: 1})
		b.change(func(k *volumes.Catalog) error {
			k.RecordUse(use)
			return nil
		})
	}
}
