// Package store holds all cluster state in memory, replicated by a Proposer (package consensus): one transactional, watchable store,
// one way in. Reads see a consistent view; writes run on a throw-away transaction whose changes are proposed with the versions they
// expect, and applied by the same deterministic code on every manager. No lock is held while an entry commits.
package store

import (
	"context"

	"skein/manager/api"
	"skein/manager/store/tasktable"
)

// Proposer replicates one encoded entry and returns once this manager applied it, with the result of each transaction in order.
// Errors: unavailable (no leader, leadership lost: the outcome is unknown), resource exhausted (disk reserve), canceled.
type Proposer interface {
	Propose(ctx context.Context, txns []*api.Txn) (version uint64, results []error, err error)
}

// ReadTx is a consistent view. Returned records are immutable and may be kept. Iteration is in a deterministic order (by id).
type ReadTx interface {
	Version() uint64   // Raft index the view is of
	Cluster() *Cluster // nil before init
	Node(id string) *Node
	Nodes() []*Node
	Service(id string) *Service
	ServiceByName(name string) *Service
	Services() []*Service
	Network(id string) *Network
	NetworkByName(name string) *Network
	Networks() []*Network
	Dependency(id string) *Dependency // a secret or config
	Dependencies(kind string) []*Dependency
	// Tasks are made anew by each call that returns some: compare their ids, not pointers. The methods that take a function, and
	// TaskRef, look at tasks where they are stored and allocate nothing.
	Task(id string) *Task
	Tasks() []*Task // all at once: with a million tasks this takes half a gigabyte; EachTask takes nothing
	TasksByService(id string) []*Task
	TasksByNode(id string) []*Task
	TasksBySlot(serviceID string, slot uint64, nodeID string) []*Task // all generations, oldest first
	TaskRef(id string) (TaskRef, bool)
	NewestTask(serviceID string, slot uint64, nodeID string) (TaskRef, bool)
	EachTask(f func(TaskRef) bool)
	EachTaskOfService(id string, f func(TaskRef) bool) // by slot (or node id) and generation
	EachTaskOfNode(id string, f func(TaskRef) bool)
	CountTasks() int
	TasksVersion(serviceID string) TasksVersion                     // differs after any change of the service's tasks
	VolumeHome(serviceID string, slot uint64, volume string) string // node id, empty if it has none
	EachVolumeHome(serviceID string, f func(slot uint64, volume, node string))
	CheckVolumeMove(m *api.VolumeMove) error
	TaskExtra(id string) *api.TaskExtra // nil for most tasks
	// Attachments are of containers that are no tasks.
	Attachment(id string) *Attachment
	Attachments() []*Attachment
	AttachmentsOfNode(nodeID string) []*Attachment
	AttachmentsOfNetwork(networkID string) []*Attachment
	ImageName(name string) *ImageName // what the name of an image means in the cluster, nil: nothing
	ImageNames() []*ImageName
	Registry(host string) *Registry // the cluster's credential for a registry, nil: none
	Registries() []*Registry
	// Document and EachDocument are for Collection, which decodes.
	Document(id string) *api.Document
	EachDocument(prefix string, f func(*api.Document) bool)
	// FindNode and the others below look an object up by id, name or unique prefix of the id, in docker's order. Not found and ambiguous are
	// errdefs errors.
	FindNode(ref string) (*Node, error)
	FindService(ref string) (*Service, error)
	FindNetwork(ref string) (*Network, error)
	FindDependency(kind, ref string) (*Dependency, error)
	FindTask(ref string) (*Task, error)
	// Revisions calls f for each revision of a service that is kept, the newest, which is the current one, first, until it returns false.
	Revisions(serviceID string, f func(*api.Revision) bool)
	// ServicesUsing lists services that refer to the network.
	ServicesUsing(networkID string) []*Service
}

// TasksVersion lets a reader keep what it has computed from the tasks of a service. Compare two with ==.
type TasksVersion = tasktable.ServiceVersion

// WriteTx collects changes on top of a view. Nothing is visible to others before the entry applied.
type WriteTx interface {
	ReadTx
	// Add appends changes to the transaction. Preconditions are explicit: add an Expect change for every object that was read
	// and must not have changed.
	Add(...*api.Change)
}

// Kind of object in a dirty key.
type Kind uint8

// The kinds of objects that can be watched.
const (
	KindCluster Kind = iota
	KindNode
	KindService
	KindNetwork
	KindTask
	KindDependency
	KindAttachment
	KindImageName
	KindRegistry
	KindDocument
	kinds // how many there are
)

// Key names a changed object. For tasks ServiceID, Slot and NodeID are filled in, so that watchers need not look a deleted task up.
type Key struct {
	Kind      Kind
	ID        string
	ServiceID string
	Slot      uint64
	NodeID    string
}
