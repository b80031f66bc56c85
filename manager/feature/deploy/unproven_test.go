package deploy

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

var (
	onFirstNode = with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n0"]}}`)
	asGlobal    = with(`"Mode":{"Global":{}}`)
	asJob       = with(`"Mode":{"ReplicatedJob":{}}`)
	asGlobalJob = with(`"Mode":{"GlobalJob":{}}`)
)

func withTimeout(p project.Project) project.Project {
	p.Timeout = time.Minute
	return p
}

// besideLostNode deploys a worker that only n0 may run, and lets that node die. file returns the project with other images.
func (c *cluster) besideLostNode(options ...option) (file func(web, worker string) project.Project) {
	options = append(options, onFirstNode)
	file = func(web, worker string) project.Project {
		return withTimeout(shop(app("web", web), app("worker", worker, options...), app("notify", "v1", hook("after"))))
	}

	c.deploy(file("v1", "v1"), project.Succeeded)
	c.killNode("n0")
	time.Sleep(time.Hour)
	return file
}

func (c *cluster) updateImage(name, image string) {
	next := project.Service{Spec: *ledger.Clone(c.service(name).Spec)}
	next.Spec.TaskTemplate.ContainerSpec.Image = image
	c.send(next)
}

func (c *cluster) keepNoEndedTasks() {
	var cluster *api.ClusterRecord
	c.store.View(func(tx store.ReadTx) { cluster = proto.CloneOf(tx.Cluster()) })
	cluster.SpecJson = []byte(`{"Orchestration":{"TaskHistoryRetentionLimit":0}}`)
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
}

func TestDeployBesideAServiceWithoutNode(t *testing.T) {
	const unfinished = `undo that change with \"skein rollback shop_worker\"`
	update := func(c *cluster) { c.updateImage("worker", "v2") }
	restart := func(c *cluster) { c.forceUpdate("worker") }
	removeNode := func(c *cluster) {
		storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_DeleteNode{DeleteNode: "n0"}})
	}
	moveToDeadNode := func(c *cluster) {
		c.killNode("n1")
		c.editNode("n1", func(n *api.NodeRecord) { n.Hostname = "n0" })
		removeNode(c)
	}

	moveWithoutRoom := func(c *cluster) {
		c.reviveNode("n0")
		time.Sleep(time.Minute)
		c.editService("worker", with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n1"]}}`), memory(1<<20))
	}
	updateThenLoseNode := func(c *cluster) {
		c.reviveNode("n0")
		update(c)
		time.Sleep(time.Minute)
		c.editService("worker", with(`"Labels":{"note":"later"}`))
		removeNode(c)
	}

	for _, c := range []struct {
		name      string
		options   []option
		noHistory bool
		then      func(*cluster)
		failsWith string // empty: the deploy succeeds
	}{
		{name: "it was only ever created"},
		{name: "the cluster keeps no ended tasks", noHistory: true, then: removeNode},
		{name: "its restart waits", then: restart},
		{name: "its update waits", then: update, failsWith: unfinished},
		{name: "its update waits, and no ended tasks are kept", noHistory: true, then: update, failsWith: unfinished},
		{name: "its update has run, and no ended tasks are kept", noHistory: true, then: updateThenLoseNode},
		{name: "a global service has moved to a node without room", options: []option{asGlobal}, then: moveWithoutRoom, failsWith: unfinished},
		{name: "it has no replicas", options: []option{replicas(0)}, then: update},
		{name: "a cron job", options: []option{asJob, with(`"Labels":{"skein.cron.schedule":"0 0 1 7 *"}`)}, then: update},
		{name: "a parked global service", options: []option{asGlobal}, then: func(c *cluster) { removeNode(c); update(c) }},
		{name: "a job that has completed", options: []option{asJob}},
		{name: "a job whose node was removed", options: []option{asJob}, noHistory: true, then: removeNode},
		{name: "a global job that has completed", options: []option{asGlobalJob}},
		{name: "a global job whose tasks are gone", options: []option{asGlobalJob}, then: moveToDeadNode},
		{name: "a job that waits", options: []option{asJob}, then: update},
		{name: "a global job that waits", options: []option{asGlobalJob}, then: update},
	} {
		t.Run(c.name, func(t *testing.T) {
			inCluster(t, func(cl *cluster) {
				if c.noHistory {
					cl.keepNoEndedTasks()
				}
				file := cl.besideLostNode(c.options...)
				if c.then != nil {
					c.then(cl)
					time.Sleep(time.Minute)
				}

				next := file("v2", "v1")
				next.Services[1].Spec = *ledger.Clone(cl.service("worker").Spec)
				if c.failsWith == "" {
					cl.deploy(next, project.Succeeded)
					return
				}
				for range 2 {
					cl.deploy(next, project.Failed, "timed out", c.failsWith, "the deploy has not changed shop_worker")
					cl.wantImageOf("web", "v2")
					cl.is(next)
				}
			})
		})
	}
}

func TestUnprovenServiceRunsOnceItHasANode(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := c.besideLostNode()
		c.updateImage("worker", "v2")

		d := c.apply(file("v2", "v2"))
		time.Sleep(30 * time.Second)
		c.reviveNode("n0")
		c.await(d, project.Succeeded)
	})
}

func TestUnprovenServiceExcusesNoOther(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("api", "v1", onFirstNode), app("web", "v1")), project.Succeeded)
		c.killNode("n0")
		c.updateImage("api", "v2")

		c.deploy(withTimeout(shop(app("api", "v2", onFirstNode), app("web", "hang"))), project.RolledBack, "service shop_web has 0 of 1")
		c.wantImageOf("web", "v1")
		c.wantImageOf("api", "v2")
	})
}

func TestNoRollbackReturnsToAnUnprovenVersion(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(web, worker string) project.Project {
			return withTimeout(shop(app("web", web), app("worker", worker)))
		}
		c.deploy(file("v1", "v1"), project.Succeeded)
		c.updateImage("worker", "hang")
		c.deploy(file("v2", "hang"), project.Failed)
		c.deploy(file("v3", "v3"), project.Succeeded)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		c.wantImageOf("worker", "v1")
	})
}
