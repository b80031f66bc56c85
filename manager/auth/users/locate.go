// This file finds the node of a task's container, and the stack of an object. It reads this manager's replica, so that logs and exec
// work without a quorum.

package users

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Index answers from a store.
type Index struct{ Store *store.Store }

// Container finds a task's container by its full name, its id, or a prefix of its id.
func (x Index) Container(ref string) (api.TaskContainer, error) {
	if c, ok := x.OfTask(api.TaskOfName(ref)); ok && c.Name == ref {
		return c, nil
	}
	var found []api.TaskContainer
	if api.IsContainerID(ref) {
		x.Store.View(func(tx store.ReadTx) {
			tx.EachTask(func(t store.TaskRef) bool {
				if strings.HasPrefix(t.Status().GetContainerId(), ref) {
					found = appendTask(found, tx, t)
				}
				return len(found) < 2
			})
		})
	}
	switch len(found) {
	case 0:
		return api.TaskContainer{}, errkind.NotFound("No such container: %s", ref)
	case 1:
		return found[0], nil
	}
	// Each node reports the ids of its own containers. A node that repeats the id of another node's container must not get its requests.
	return api.TaskContainer{}, errkind.Invalid("multiple IDs found with provided prefix: %s: use the container's name", ref)
}

// OfTask returns the container of the task with an id.
func (x Index) OfTask(id string) (c api.TaskContainer, ok bool) {
	x.Store.View(func(tx store.ReadTx) {
		if t, found := tx.TaskRef(id); found {
			c, ok = describe(tx, t)
		}
	})
	return c, ok
}

// Containers lists the containers of a service, or with "" of all services. Those that have ended are listed only with all.
func (x Index) Containers(service string, all bool) (list []api.TaskContainer, err error) {
	x.Store.View(func(tx store.ReadTx) {
		add := func(t store.TaskRef) bool {
			if all || t.Live() {
				list = appendTask(list, tx, t)
			}
			return true
		}
		if service == "" {
			tx.EachTask(add)
			return
		}
		var svc *store.Service
		svc, err = tx.FindService(service)
		if err == nil {
			tx.EachTaskOfService(svc.Id, add)
		}
	})
	slices.SortStableFunc(list, func(a, b api.TaskContainer) int { return strings.Compare(a.Service, b.Service) })
	return list, err
}

// Stacks maps the ids of all services, networks, secrets and configs to their stacks, "" for none.
func (x Index) Stacks() map[string]string {
	stacks := map[string]string{}
	x.Store.View(func(tx store.ReadTx) {
		for _, s := range tx.Services() {
			stacks[s.Id] = s.Spec.Labels[api.StackLabel]
		}
		for _, n := range tx.Networks() {
			stacks[n.Id] = n.Labels[api.StackLabel]
		}
		for _, d := range slices.Concat(tx.Dependencies(store.KindSecret), tx.Dependencies(store.KindConfig)) {
			var spec swarm.Annotations
			if json.Unmarshal(d.SpecJson, &spec) == nil {
				stacks[d.Id] = spec.Labels[api.StackLabel]
			}
		}
	})
	return stacks
}

// DriverVolumes lists the mounts that name a volume and have a DriverConfig, of all specs that a task or a rollback may use.
func (x Index) DriverVolumes() (list []mount.Mount) {
	x.Store.View(func(tx store.ReadTx) {
		for _, s := range tx.Services() {
			for _, spec := range s.Revs {
				if spec.TaskTemplate.ContainerSpec == nil {
					continue
				}
				for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
					if m.Source != "" && m.VolumeOptions != nil && m.VolumeOptions.DriverConfig != nil {
						m.Source = strings.ReplaceAll(m.Source, "{{.Service.Name}}", s.Name)
						list = append(list, m)
					}
				}
			}
		}
	})
	return list
}

func appendTask(list []api.TaskContainer, tx store.ReadTx, t store.TaskRef) []api.TaskContainer {
	if c, ok := describe(tx, t); ok {
		return append(list, c)
	}
	return list
}

// describe fails for a task that has no node, or no service any more.
func describe(tx store.ReadTx, t store.TaskRef) (api.TaskContainer, bool) {
	svc, node := tx.Service(t.ServiceID()), tx.Node(t.NodeID())
	if svc == nil || node == nil {
		return api.TaskContainer{}, false
	}
	spec := svc.Revs[t.Revision()]
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return api.TaskContainer{}, false
	}
	task := api.TemplateTask{ID: t.ID(), Slot: t.Slot(), ServiceName: svc.Name, NodeID: node.Id}
	isInContact := node.Status.GetState() == string(swarm.NodeStateReady) || node.AwaitsUpgrade()
	c := api.TaskContainer{
		Name: task.Name(), Image: spec.TaskTemplate.ContainerSpec.Image, Task: t.ID(),
		Service: svc.Name, ServiceID: svc.Id, Stack: svc.Spec.Labels[api.StackLabel], Spec: spec,
		Node: node.Hostname, NodeID: node.Id, NodeAddr: node.RpcAddr, State: t.State().String(), Created: time.Unix(0, t.Created()).UTC(),
		Ready: t.State() == api.TaskRunning && t.Desired() <= api.TaskRunning && isInContact,
	}
	if id := t.Status().GetContainerId(); api.IsContainerID(id) {
		c.ID = id
	}
	return c, true
}
