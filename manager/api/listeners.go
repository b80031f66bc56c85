package api

import "time"

const (
	// MaxListenerPorts bounds the ports in a TaskListeners.
	MaxListenerPorts = 64
	// MaxPortHold is how long a PortHold lasts at most.
	MaxPortHold = 30 * time.Second
	// MaxLinger is how long the last endpoints of a service stay in rotation on a node that is down, at most.
	MaxLinger = 10 * time.Second
)
