package apps

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

// addTask gives the first slot of a service its next task, a second from now, and returns the task's id.
func (c *cluster) addTask(service string, restarts uint32) (id string) {
	c.now = c.now.Add(time.Second)
	item := &api.TaskCreate_Item{Slot: 1, NodeId: "n1", Generation: restarts + 1, Restarts: &api.Restarts{Attempts: uint64(restarts)}}
	storetest.Commit(c.t, c.store, createTask(service, 1, item))
	c.store.View(func(tx store.ReadTx) {
		newest, _ := tx.NewestTask(service, 1, "n1")
		id = newest.Task().ID
	})
	return id
}

func (c *cluster) reportTask(id string, state api.TaskState) {
	report := &api.TaskReport{TaskId: id, NodeId: "n1", State: uint32(state)}
	if state == api.TaskFailed {
		report.Err = "it failed"
		report.Reason = reason.Reason{Code: reason.Exited}.Encode()
	}
	storetest.Commit(c.t, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
}

func TestExcusedExitsAreNoCrashLoop(t *testing.T) {
	for name, row := range map[string]struct {
		before, during, after int // exits, by the time in which the database starts
		life                  time.Duration
		loops                 bool
	}{
		"while it starts":        {during: 4},
		"until it is repaired":   {before: 3, during: 1},
		"also when it runs":      {during: 1, after: 3, loops: true},
		"after running for long": {during: 3, life: 2 * time.Minute, loops: true},
	} {
		c := newCluster(t, 0)
		const format = `{"Name":"api","Labels":{%q:"shop"},"Mode":%s,"TaskTemplate":{"ContainerSpec":{"Image":"app:1"}}}`
		record := &api.ServiceRecord{Id: "api", SpecJson: fmt.Appendf(nil, format, api.StackLabel, modes["db"])}
		storetest.Commit(t, c.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})
		storetest.Commit(t, c.store, dependson.Stacks.Put("shop", dependson.Graph{"api": {"db"}}))
		var restarts uint32
		exit := func(times int) {
			for range times {
				id := c.addTask("api", restarts)
				c.reportTask(id, api.TaskRunning)
				c.now = c.now.Add(row.life)
				c.reportTask(id, api.TaskFailed)
				restarts++
			}
		}
		exit(row.before)
		database := c.addTask("db", 0)
		exit(row.during)
		c.now = c.now.Add(time.Second)
		c.reportTask(database, api.TaskRunning)
		exit(row.after)
		c.reportTask(c.addTask("api", restarts), api.TaskRunning)
		if got := c.newJudge().find(c.now).services["api"]; got.Has(health.CrashLoop) != row.loops {
			t.Errorf("%s: %s", name, got.summary())
		}
	}
}

func TestALockedOutServerIsAProblemAtOnce(t *testing.T) {
	const format = `{"Name":%q,"Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"postgres:17",
		"Mounts":[{"Type":"bind","Source":%q,"Target":"/var/lib/postgresql/data"}]}}}`

	for _, test := range []struct {
		name, folder string // of the second server
		want         string
	}{
		{name: "another server has its directory", folder: "/srv/pg", want: "first runs PostgreSQL on /srv/pg"},
		{name: "any other wait for a volume", folder: "/srv/other", want: "its tasks are starting"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 0)
			addServer := func(name, folder string) (task string) {
				record := &api.ServiceRecord{Id: name, SpecJson: fmt.Appendf(nil, format, name, folder)}
				storetest.Commit(t, c.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})
				return c.addTask(name, 0)
			}

			first := addServer("first", "/srv/pg")
			var granted []*api.Change
			c.store.View(func(tx store.ReadTx) {
				catalog := volumes.Open(tx, nil)
				catalog.Claim(&volumepb.ClaimRequest{TaskId: first, NodeId: "n1", Start: true})
				granted = catalog.Changes()
			})
			storetest.Commit(t, c.store, granted...)

			report := &api.TaskReport{
				TaskId: addServer("second", test.folder), NodeId: "n1", State: uint32(api.TaskStarting),
				Err: "it waits", Reason: reason.Reason{Code: reason.WaitsForVolume}.Encode(),
			}
			storetest.Commit(t, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})

			got := c.newJudge().find(c.now).services["second"].Reasons
			if len(got) == 0 || !strings.Contains(got[0].Text, test.want) {
				t.Errorf("got %+v, want %q", got, test.want)
			}
		})
	}
}
