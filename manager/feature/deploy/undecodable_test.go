package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

const foreignJSON = `"of another type"`

// spoil stores a document that does not decode, and begins a new term, which reads everything anew.
func (c *cluster) spoil(id string) {
	c.resign()
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutDocument{PutDocument: &api.Document{Id: id, Json: []byte(foreignJSON)}}})
	c.elect()
}

// goesOnBeside wants a deploy of another stack to succeed, and the document to stay as it is.
func (c *cluster) goesOnBeside(id string) {
	c.Helper()
	other := app("", "v1", replicas(2), memory(100))
	other.Spec.Name, other.Spec.Labels[api.StackLabel] = "bank_web", "bank"
	c.await(ask[project.Deploy](c, post+"apply", "bank", shop(other)), project.Succeeded)
	c.store.View(func(tx store.ReadTx) {
		if got := string(tx.Document(id).GetJson()); got != foreignJSON {
			c.Errorf("the document has become %q", got)
		}
	})
}

func (c *cluster) liveTasks(name string) (tasks []*store.Task) {
	id := c.service(name).Id
	c.store.View(func(tx store.ReadTx) { tasks = tx.TasksByService(id) })
	return slices.DeleteFunc(tasks, func(t *store.Task) bool { return t.State.Terminal() || t.Desired > api.TaskRunning })
}

func TestUndecodableDocumentStopsOnlyItsOwnStack(t *testing.T) {
	first := project.ID("shop", 1)
	for id, refusesDeploys := range map[string]bool{
		"stacks/shop": true, "deploys/" + first: true, "deploy-revisions/" + first: true, "autoscale.replicas/WEB": false,
		"autoscale.sizes/WEB": false, "canaries/WEB": false, "planned-nodes/WEB": false,
	} {
		t.Run(id, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				scaled := with(`"Labels":{"skein.autoscale.min":"2","skein.autoscale.max":"4","skein.autoscale.cpu":"0.5"}`)
				c.deploy(shop(app("web", "v1", replicas(2), memory(100), scaled)), project.Succeeded)
				id, before := strings.Replace(id, "WEB", c.service("web").Id, 1), c.liveTasks("web")
				c.spoil(id)
				if collection, name, _ := strings.Cut(id, "/"); refusesDeploys {
					c.refuses("apply", shop(app("web", "v2")), fmt.Sprintf("%q of collection %s does not decode", name, collection))
				}
				c.goesOnBeside(id)
				if after := c.liveTasks("web"); !slices.EqualFunc(before, after, func(a, b *store.Task) bool { return a.ID == b.ID }) {
					c.Errorf("tasks %v, before: %v", after, before)
				}
			})
		})
	}
}

// TestUndecodableVolumeRecord: a task does not start on an empty volume, as it would if there were no record.
func TestUndecodableVolumeRecord(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const id = "volumes/data/n2"
		data := with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","Target":"/d"}]}}`)
		c.send(app("waiting", "v1", data, memory(8000))) // more than a node has
		time.Sleep(time.Minute)
		c.resign()
		c.send(app("new", "v1", data))
		c.spoil(id)
		time.Sleep(time.Minute)
		if tasks := c.liveTasks("new"); slices.ContainsFunc(tasks, func(t *store.Task) bool { return t.NodeID != "" }) {
			c.Errorf("tasks %+v, want none on a node", tasks)
		}
		tasks := c.liveTasks("waiting")
		if len(tasks) != 1 || tasks[0].NodeID != "" || !strings.Contains(tasks[0].Status.GetErr(), "does not decode") {
			c.Errorf("tasks %+v, want one that waits with the reason", tasks)
		}
		c.goesOnBeside(id)
	})
}
