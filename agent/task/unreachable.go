package task

// Unreachable is an error of Controller.Ready and Wait: a route leads to a port on which the container does not listen.
type Unreachable struct {
	Why   string
	Final bool // the task is to fail; otherwise the method is called again
	// AwaitedPort is set while the task is starting, and may yet open that port.
	AwaitedPort string
}

func (u Unreachable) Error() string { return u.Why }
