package deploy

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/specdefault"
	"skein/manager/feature/deploy/drive"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

var oneOnEachNode = with(`"TaskTemplate":{"Placement":{"MaxReplicas":1}}`)

func (c *cluster) editNode(id string, edit func(*api.NodeRecord)) {
	var node *api.NodeRecord
	c.store.View(func(tx store.ReadTx) { node = proto.CloneOf(tx.Node(id)) })
	edit(node)
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
}

// silence keeps the reports of these nodes from arriving, and lets those of all others arrive.
func (c *cluster) silence(ids ...string) {
	c.mu.Lock()
	c.silent = map[string]bool{}
	for _, id := range ids {
		c.silent[id] = true
	}
	c.mu.Unlock()
	c.editNode("n0", func(n *api.NodeRecord) { n.Name += "x" }) // any change wakes the nodes
}

func (c *cluster) killNode(id string) {
	c.silence(id)
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: "down"}}})
}

func (c *cluster) drainNode(id string) {
	c.editNode(id, func(n *api.NodeRecord) { n.Availability = "drain" })
}

func (c *cluster) newestTask(service string) (task *store.Task) {
	id := c.service(service).Id
	c.store.View(func(tx store.ReadTx) {
		tasks := tx.TasksByService(id)
		task = tasks[len(tasks)-1]
	})
	return task
}

func (c *cluster) endTask(t *store.Task, cause reason.Cause, ran time.Duration) {
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{
		TaskId: t.ID, NodeId: t.NodeID, State: uint32(api.TaskFailed), ExitCode: 137, Ran: int64(ran),
		Reason: reason.Reason{Code: reason.Exited, Cause: cause}.Encode(),
	}}})
}

func TestDeployIsJudgedForItsOwnShortageOnly(t *testing.T) {
	stack := func(webImage, apiImage string, options ...option) project.Project {
		web := app("web", webImage, append([]option{replicas(4), oneOnEachNode}, options...)...)
		return shop(web, app("api", apiImage, after("web", project.Healthy)))
	}
	cases := []struct {
		name     string
		next     project.Project
		want     project.State
		timesOut bool
	}{
		{name: "another service changes", next: stack("v1", "v2"), want: project.Succeeded},
		{name: "the short service changes", next: stack("v2", "v2"), want: project.Succeeded},
		{name: "it crashes", next: stack("crash", "v1"), want: project.RolledBack},
		{name: "it is too large", next: stack("v2", "v1", memory(8192)), want: project.RolledBack, timesOut: true},
		{name: "it adds a replica", next: stack("v1", "v1", replicas(5)), want: project.RolledBack, timesOut: true},
	}
	for loss, lose := range map[string]func(*cluster, string){"dead": (*cluster).killNode, "drained": (*cluster).drainNode} {
		for _, when := range []string{"before", "during"} {
			for _, tc := range cases {
				t.Run(loss+" "+when+"/"+tc.name, func(t *testing.T) {
					inCluster(t, func(c *cluster) {
						c.deploy(stack("v1", "v1"), project.Succeeded)
						if when == "before" {
							lose(c, "n3")
							time.Sleep(time.Minute)
						}
						began := time.Now()
						d := c.apply(tc.next)
						if when == "during" {
							time.Sleep(300 * time.Millisecond)
							lose(c, "n3")
						}
						d = c.await(d, tc.want)
						if timedOut := time.Since(began) >= drive.MaxStall; timedOut != tc.timesOut {
							c.Errorf("the deploy took %v", time.Since(began))
						}
						if web := d.Services[0]; web.Ready != 3 || web.Wanted != 4 || web.Detail == "" {
							c.Errorf("the deploy does not tell of the missing task: %+v", web)
						}
					})
				})
			}
		}
	}
}

func TestTooManyReplicasFailEveryTime(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for range 2 {
			c.deploy(shop(app("web", "v1", replicas(5), oneOnEachNode)), project.Failed)
		}
	})
}

func TestChangedServiceNeedsOneTask(t *testing.T) {
	pinned := with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n3"]}}`)
	for name, mode := range map[string]option{"replicated": replicas(1), "global": with(`"Mode":{"Global":{}}`)} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				stack := func(dbImage, apiImage string) project.Project {
					return shop(app("db", dbImage, pinned, mode), app("worker", "v1", after("db", project.Healthy)), app("api", apiImage))
				}
				c.deploy(stack("v1", "v1"), project.Succeeded)
				c.killNode("n3")
				c.deploy(stack("v1", "v2"), project.Succeeded)
				c.deploy(stack("v2", "v2"), project.RolledBack)
			})
		})
	}
}

// The leader changes during the monitor time, and hears only a minute later what has become of the new task.
func TestVerdictWaitsForTheNode(t *testing.T) {
	for _, tc := range []struct {
		name    string
		endedBy reason.Cause
		ran     time.Duration
		want    project.State
	}{
		{"it still runs", "", 0, project.Succeeded},
		{"it crashed within the monitor time", reason.ByApp, 3 * time.Second, project.RolledBack},
		{"it crashed after the monitor time", reason.ByApp, 30 * time.Second, project.Succeeded},
		{"its node rebooted", reason.ByNode, 0, project.Succeeded},
		{"an operator killed it", reason.ByOperator, 3 * time.Second, project.Succeeded},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1")), project.Succeeded)
				d := c.apply(shop(app("web", "v2")))
				time.Sleep(2 * time.Second)
				task := c.newestTask("web")
				c.silence(task.NodeID)
				c.resign()
				c.elect()
				time.Sleep(time.Minute)
				if d = ask[project.Deploy](c, "GET /skein/deploys/{id}", d.ID, nil); d.State != project.Running {
					c.Fatalf("the deploy is %s without a report", d.State)
				}
				if tc.endedBy != "" {
					c.endTask(task, tc.endedBy, tc.ran)
				}
				c.silence()
				c.await(d, tc.want)
				if last := c.newestTask("web"); last.Status.Ran < int64(specdefault.Monitor) {
					c.Errorf("the deploy ended before its task had passed: %v", last.Status)
				}
			})
		})
	}
}

func TestHookIsNotRepeatedAfterAReboot(t *testing.T) {
	inCluster(t, func(c *cluster) {
		d := c.apply(shop(app("migrate", "hang", hook(project.HookBefore)), app("web", "v1")))
		time.Sleep(2 * time.Second)
		task := c.newestTask("migrate")
		c.endTask(task, reason.ByNode, 0)
		c.await(d, project.Failed, task.ID)
		if c.newestTask("migrate").ID != task.ID {
			c.Error("the hook ran again")
		}
	})
}
