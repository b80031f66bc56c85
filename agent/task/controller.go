// Package task drives one task from its assignment to its end over a Controller: a portable state machine without Linux in it.
package task

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/runtime/reason"
)

// Executor is this node's ability to run tasks; agent/engine/tasks implements it, tasktest fakes it.
type Executor interface {
	// Describe returns the node's description (JSON of moby swarm.NodeDescription).
	Describe(ctx context.Context) ([]byte, error)
	// Controller returns the controller of the task's container. It does nothing yet; a container that exists for the task is adopted.
	// dependency tells, when it is asked, what the managers have sent by then.
	Controller(a *api.Assignment, networks map[string]*api.NetworkRecord, dependency Dependency) (Controller, error)
	// Tasks lists the ids of tasks that have a container here, for adoption and for removing what nobody asked for.
	Tasks(ctx context.Context) ([]string, error)
	// RemoveTask removes the container of a task that is assigned no more and has no controller. Idempotent.
	RemoveTask(ctx context.Context, taskID string) error
}

// Rotator is an Executor that replaces secrets and configs in running containers.
type Rotator interface {
	// SecretsChanged says that Dependency has new answers. It does not block.
	SecretsChanged()
}

// OOMRanker is an Executor that has the kernel kill extra replicas before databases.
type OOMRanker interface {
	// RankForOOM applies ExtraReplica and Statefulness to a task, whether it runs already or starts later. It does not block.
	RankForOOM(*api.Assignment)
}

// OOMWitness is a Controller that sees the kernel kill processes of a container that goes on running.
type OOMWitness interface {
	// HasOOMKill reports whether the running container has lost a process for lack of memory.
	HasOOMKill() bool
}

// Notice is an error of Controller.Wait that says what is wrong with a task that goes on running; empty: nothing any more.
type Notice struct {
	Code reason.Code
	Text string
}

func (n Notice) Error() string { return n.Text }

// Dependency returns a secret or config that tasks of this node need, nil while the managers have not sent it.
type Dependency func(id string) *api.DependencyRecord

// Controller carries one task out. Methods are called in order by one goroutine, Shutdown and Remove from it too; every method may be
// called again after a crash of the daemon and must then find its work done. Errors that can never heal are Fatal (rejected task).
type Controller interface {
	// State tells what exists already: a fresh daemon calls it first.
	State(ctx context.Context) (State, error)
	// Prepare pulls the image and makes network namespace, legs and container.
	Prepare(ctx context.Context) error
	// Start executes the container.
	Start(ctx context.Context) error
	// Ready returns when the container can serve: when it is healthy, and listens where its service does. Without a health check, that
	// includes the targets of all published ports. The wait for ports is bounded, and note says so if the bound has passed.
	// It also waits until the task's routes reach it: see Unreachable.
	Ready(ctx context.Context) (note string, err error)
	// Activity says what Prepare or Ready is busy with, such as "waiting for port 80", or "". It is called from a second goroutine.
	Activity() string
	// Wait returns when the container's process ended, or with news of one that runs: Notice, Unreachable or CheckChange.
	Wait(ctx context.Context) (Exit, error)
	// Alive reports whether the container's process exists right now: Wait learns of an exit late if the daemon or the supervisor was
	// stalled. It is called from a second goroutine while Wait runs.
	Alive() bool
	// Quiet returns when no client's connection is open to the container, it has ended, or limit is over. Asked only once no new clients are sent to it.
	// Unless all is set, a connection on which one short request follows the other is not waited for: it would never end. And an open request
	// of a route gets that route's timeout, if it is longer than a limit above 0. A limit below 0 waits that long, but only for requests that are already open.
	Quiet(ctx context.Context, limit time.Duration, all bool) error
	// Shutdown ends the container: stop signal, grace, kill. A further call sends no second signal, and grants only the rest of the grace period.
	Shutdown(ctx context.Context) error
	// Remove deletes container, namespace, legs.
	Remove(ctx context.Context) error
	// Info is what is known of the container for reports.
	Info() Info
}

// State of a task's container as found.
type State struct {
	Created bool
	Running bool
	Ended   bool
	Exit    Exit
	// StopSignaledAt is when Shutdown sent the stop signal. It is zero before.
	StopSignaledAt time.Time
}

// Exit is how the container's process ended.
type Exit struct {
	Code int // -1: unknown
	OOM  bool
	At   time.Time
	Err  string
	// Sick, if set, is how its health check has failed; Err has the details.
	Sick reason.Code
	// Cause is set if the node or an operator ended it.
	Cause reason.Cause
	// Shortage is set with OOM if the node ran out of memory, and the task had not reached a limit of its own.
	Shortage *MemoryShortage
}

// MemoryShortage describes a node that has run out of memory.
type MemoryShortage struct {
	Hostname string
	// LargestUsers lists for people what still uses its memory. It may be empty.
	LargestUsers string
}

func (s MemoryShortage) String() string {
	text := "node " + s.Hostname + " ran out"
	if s.LargestUsers != "" {
		text += "; the largest users besides this task: " + s.LargestUsers
	}
	return text
}

// Info identifies the running container.
type Info struct {
	ContainerID string
	Pid         int
	Ports       []*api.PortConfig // host-mode ports with the published ones filled in
}

// Fatal marks an error that no retry can heal: the task is rejected with it.
type Fatal struct{ Err error }

func (f Fatal) Error() string { return f.Err.Error() }

// Unwrap returns the cause.
func (f Fatal) Unwrap() error { return f.Err }
