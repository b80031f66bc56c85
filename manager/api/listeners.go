package api

import "time"

const (
	// MaxListenerPorts bounds the ports in a TaskListeners.
	MaxListenerPorts = 64
	// MaxPortHold is how long a PortHold lasts at most.
	MaxPortHold = 30 * time.Second
)
