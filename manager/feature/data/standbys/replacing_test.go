package standbys

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

func TestRoundsAfterRestore(t *testing.T) {
	task := api.TaskID("db", 1, "", 2)
	for _, test := range []struct {
		name      string
		volumes   []string
		then      func(*cluster)
		wantRound bool
	}{
		{"the only volume", []string{"data"}, func(*cluster) {}, true},
		{"one of two", []string{"data", "log"}, func(*cluster) {}, false},
		{"a task has started on both", []string{"data", "log"}, func(c *cluster) {
			c.change("data", func(set *volumeSet, _ primary) {
				set.catalog.Claim(&volumepb.ClaimRequest{NodeId: "a", TaskId: task, Start: true, Found: c.disks["a"]})
			})
		}, true},
		{"a task runs that has not claimed it", []string{"data", "log"}, func(c *cluster) {
			c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: "a", State: uint32(api.TaskRunning)}}})
		}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, test.volumes...)
			c.runTask(1, "a", test.volumes...)
			c.restoreOn("a")
			c.put("a", "data", "data", 2) // The node has stored the new stamp.
			create := &api.TaskCreate{ServiceId: "db", Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 2}}}
			c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
			c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{"a"}}}})
			test.then(c)
			c.change("data", func(set *volumeSet, source primary) {
				job := new(Server).roundJob(set, source, c.now)
				if isRound := job.Kind == "standby"; isRound != test.wantRound {
					t.Errorf("a round is planned: %v, want %v", isRound, test.wantRound)
				}
			})
			if problem := c.status("data").Problem; (problem == "") != test.wantRound {
				t.Errorf("the status says %q", problem)
			}
		})
	}
}
