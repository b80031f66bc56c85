package task

import (
	"skein/manager/api"
	"skein/runtime/immutable"
)

// Listeners says where the tasks of a node listen, by task id.
type Listeners = immutable.Map[string, *api.TaskListeners]

// ListenerSource is an Executor that looks at the sockets of its tasks.
type ListenerSource interface {
	// Listeners returns what is known now, and a channel that is closed at the next change.
	Listeners() (Listeners, <-chan struct{})
}
