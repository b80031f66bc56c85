package store

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store/tasktable"
)

// Cluster, Node and Network are the log's own messages; stored values are immutable: clone (proto.Clone), change, write.
type (
	Cluster = api.ClusterRecord
	Node    = api.NodeRecord
	Network = api.NetworkRecord
	// Dependency is a secret or a config.
	Dependency = api.DependencyRecord
	// Attachment is what a container that is no task holds of the cluster's networks.
	Attachment = api.AttachmentRecord
)

// Kinds of dependencies.
const (
	KindSecret = "secret"
	KindConfig = "config"
)

// Service is a service record with its revisions decoded. Immutable.
type Service struct {
	*api.ServiceRecord
	// Spec is the current revision's spec; Previous that of the revision rollback returns to, nil if none.
	Spec     *swarm.ServiceSpec
	Previous *swarm.ServiceSpec
	// Revs holds every revision a task or a rollback refers to, by number.
	Revs map[uint64]*swarm.ServiceSpec
}

// Job reports whether the service's tasks are run to completion and not kept running.
func (v *Service) Job() bool { return IsJob(v.Spec) }

// IsJob is Job for any spec.
func IsJob(spec *swarm.ServiceSpec) bool {
	return spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
}

// RevisionCreated is when the current revision was made, in unix nanoseconds.
func (v *Service) RevisionCreated() int64 {
	for _, r := range v.Revisions {
		if r.Number == v.Revision {
			return r.Created
		}
	}
	return 0
}

// Task is one unit of work of a service. Immutable.
type Task = tasktable.Task

// TaskRef reads a task where it is stored, without building a Task. It is valid as long as its view.
type TaskRef = tasktable.Ref
