// Package disks has the records of cluster volumes and their CSI drivers, and decides where and when a task may have one. It is pure; package
// manager/feature/data/csi makes the calls. See manager/feature/data/DESIGN.md.
package disks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

const (
	// Disks are by name.
	Disks store.Collection[Disk] = "cluster-volumes"
	// Plugins are by "DRIVER/NODE/SERVICE".
	Plugins store.Collection[Plugin] = "csi-plugins"
)

// Disk is a cluster volume. Each step is recorded before the driver is called, and may be repeated.
type Disk struct {
	ID string // follows from the cluster and the name, so that a driver finds it again for a state that has forgotten it
	docker.CreateRequest
	Created time.Time
	// Generation is that of the cluster in which the attachments were last known to be all: see feature.Held.
	Generation uint64 `json:",omitempty"`

	Asked    bool         `json:",omitempty"` // the driver may have created it
	Info     *docker.Info `json:",omitempty"` // nil: it is not created yet
	Grown    int64        `json:",omitempty"` // the largest size that nodes have to follow
	Deleting bool         `json:",omitempty"`
	Error    string       `json:",omitempty"` // of the last step

	// Slots have it as their volume of a group.
	Slots       []Slot        `json:",omitempty"`
	Attachments []*Attachment `json:",omitempty"`
}

// Slot is a replica by the name of its service, which it outlives.
type Slot struct {
	Service string
	Number  uint64 `json:",omitempty"`
	Node    string `json:",omitempty"` // of a global service
	Target  string
}

// Attachment is a volume on a node.
type Attachment struct {
	Node string
	// PluginNode is the driver's name for the node, from before the driver is asked to attach the volume to it.
	PluginNode string `json:",omitempty"`
	State      docker.PublishState
	Context    map[string]string `json:",omitempty"`
	// Tasks were let have it, and whether they write. Those that have ended do not count.
	Tasks map[string]bool `json:",omitempty"`
	Grown int64           `json:",omitempty"`
	// NeedsDetach says that the driver was asked to attach the volume. Despite its stored name, it does not say that the detach is a fence:
	// see Disk.DetachFences.
	NeedsDetach bool `json:"Fences,omitempty"`
	// NeverPublished says that no task was let start on it yet, so the node cannot have written.
	NeverPublished bool `json:",omitempty"`

	Staging string `json:",omitempty"`
	Target  string `json:",omitempty"`
}

// StateFenced is that of a node which cannot write to the volume any more, and has yet to unmount it.
const StateFenced docker.PublishState = "fenced"

// Plugin is a task of a driver that has answered.
type Plugin struct {
	Task, Node string
	Controller *Controller `json:",omitempty"`
	OnNode     *OnNode     `json:",omitempty"`
}

// Controller is what a driver can do for the whole cluster.
type Controller struct {
	Creates, Attaches, Grows, GrowsOffline, Topology bool
	// Fence is empty in the records of older versions.
	Fence volume.Fence `json:",omitempty"`
}

// OnNode is what a driver can do on a node, and how it knows that.
type OnNode struct {
	ID            string
	Topology      map[string]string `json:",omitempty"`
	Stages, Grows bool
}

// Concerns reports whether a changed object is a record of this package.
func Concerns(k store.Key) bool {
	_, isDisk := Disks.Name(k)
	_, isPlugin := Plugins.Name(k)
	return isDisk || isPlugin
}

// InUse reports whether the cluster has cluster volumes or their drivers.
func InUse(tx store.ReadTx) bool { return len(Disks.Names(tx, ""))+len(Plugins.Names(tx, "")) > 0 }

func isUp(n *store.Node) bool { return n.GetStatus().GetState() == "ready" }

// Running returns the plugins of a driver that can be called, on one node or with "" on all.
func Running(tx store.ReadTx, driver, node string) (list []Plugin) {
	prefix := driver + "/"
	if node != "" {
		prefix += node + "/"
	}
	for _, doc := range Plugins.List(tx, prefix) {
		if t := tx.Task(doc.Value.Task); t != nil && t.State == api.TaskRunning && isUp(tx.Node(t.NodeID)) {
			list = append(list, doc.Value)
		}
	}
	return list
}

// Access is how the volume is shared.
func (d *Disk) Access() *docker.AccessMode { return d.ClusterVolumeSpec.AccessMode }

// Exclusive reports whether a writer on one node must be the only one.
func (d *Disk) Exclusive() bool {
	a := d.Access()
	return a.Scope == docker.ScopeSingleNode || a.Sharing == docker.SharingNone || a.Sharing == docker.SharingOneWriter
}

// On returns the attachment to a node, nil if there is none.
func (d *Disk) On(node string) *Attachment {
	if i := slices.IndexFunc(d.Attachments, func(a *Attachment) bool { return a.Node == node }); i >= 0 {
		return d.Attachments[i]
	}
	return nil
}

// Reaches reports whether a node with a topology can have the volume, or while that is not created, is one that it was asked for.
func (d *Disk) Reaches(node map[string]string) bool {
	var places []docker.Topology
	if asked := d.ClusterVolumeSpec.AccessibilityRequirements; d.Info != nil {
		places = d.Info.AccessibleTopology
	} else if asked != nil {
		places = slices.Concat(asked.Preferred, asked.Requisite)
	}
	return len(places) == 0 || slices.ContainsFunc(places, func(zone docker.Topology) bool { return inZone(zone, node) })
}

// Nodes returns those that can mount the volume now.
func (d *Disk) Nodes(tx store.ReadTx) (ids []string) {
	for _, p := range Running(tx, d.Driver, "") {
		if p.OnNode != nil && d.Reaches(p.OnNode.Topology) {
			ids = append(ids, p.Node)
		}
	}
	return ids
}

// InUse reports whether the node has the volume or is about to get it. In all other states it is losing the volume.
func (a *Attachment) InUse() bool {
	return a.State == docker.StatePending || a.State == docker.StatePublished
}

// Live returns the tasks of an attachment that have not ended, by id.
func (a *Attachment) Live(tx store.ReadTx) (list []*store.Task) {
	for _, id := range slices.Sorted(maps.Keys(a.Tasks)) {
		if t := tx.Task(id); t != nil && t.Live() {
			list = append(list, t)
		}
	}
	return list
}

// Holds reports whether the node of an attachment runs a task with the volume, or is about to. What a silent node was told to stop does not count.
func (d *Disk) Holds(tx store.ReadTx, a *Attachment) bool {
	nodeIsUp := isUp(tx.Node(a.Node))
	for _, t := range a.Live(tx) {
		if nodeIsUp || t.Desired <= api.TaskRunning {
			return true
		}
	}
	if !nodeIsUp || a.State != docker.StatePublished {
		return false
	}
	// The volume stays attached for a task that is placed on the node and has not asked for it yet.
	return slices.ContainsFunc(tx.TasksByNode(a.Node), func(t *store.Task) bool {
		return t.Live() && t.Desired <= api.TaskRunning && slices.ContainsFunc(Wants(tx, t), d.Serves)
	})
}

// Users returns the names of the services that mount the volume.
func (d *Disk) Users(tx store.ReadTx) (names []string) {
	for _, svc := range tx.Services() {
		mounts := volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec)
		if len(mounts) == 0 {
			continue
		}
		first := &store.Task{ServiceID: svc.Id, Revision: svc.Revision, Slot: 1}
		uses := func(t *store.Task) bool {
			return t.Desired <= api.TaskRunning && slices.ContainsFunc(Wants(tx, t), d.Serves)
		}
		if uses(first) || slices.ContainsFunc(tx.TasksByService(svc.Id), uses) {
			names = append(names, svc.Name)
		}
	}
	slices.Sort(names)
	return names
}

// NeedsDriver reports whether a node has volumes of a driver that the driver must yet unmount.
func NeedsDriver(tx store.ReadTx, driver, node string) bool {
	return driver != "" && slices.ContainsFunc(Disks.List(tx, ""), func(doc store.Document[Disk]) bool {
		return doc.Value.Driver == driver && doc.Value.On(node) != nil
	})
}

func hostname(tx store.ReadTx, node string) string {
	if n := tx.Node(node); n != nil {
		return n.Hostname
	}
	return node
}

// Wait is why a task cannot go on. The zero value says that it can.
type Wait struct {
	Volume, Why string
	// Passes: a step is under way that ends it, and has not failed.
	Passes bool
}

func (d *Disk) blocked(format string, args ...any) Wait {
	return Wait{Volume: d.Name, Why: fmt.Sprintf(format, args...)}
}

// busy adds why the last step has failed, if it has.
func (d *Disk) busy(format string, args ...any) Wait {
	return Wait{d.Name, strings.TrimSuffix(fmt.Sprintf(format, args...)+": "+d.Error, ": "), d.Error == ""}
}
