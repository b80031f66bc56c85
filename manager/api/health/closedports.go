package health

// ClosedPorts says that no task of a service listens on any of its published TCP targets. These are the details of the code closed-ports.
type ClosedPorts struct {
	// Ports are all its published TCP ports.
	Ports []PublishedPort
	// ListensOn are other TCP ports that its tasks have opened beyond loopback. Ephemeral ones are left out, unless they are exposed.
	ListensOn []uint32 `json:",omitempty"`
	// Text explains it, and Fix is the way out.
	Text, Fix string
}

// PublishedPort is a port of the nodes, and the port of the tasks to which it leads.
type PublishedPort struct {
	Published uint32 // 0: each task has another
	Target    uint32
}
