package endpoint

// StackRemoval is what one request to remove a stack has done. Both lists are empty if the stack had nothing left.
type StackRemoval struct {
	// Removed has the services first, then secrets, configs and networks.
	Removed []StackObject `json:",omitempty"`
	// Left has the objects that could not be removed, such as a network that another stack uses.
	Left []StackObject `json:",omitempty"`
	// CanRollBack is set if a rollback can bring the stack back.
	CanRollBack bool `json:",omitempty"`
}

// StackObject is a service, secret, config or network of a stack.
type StackObject struct {
	Kind, Name, ID string
	// Problem says why the object is left.
	Problem string `json:",omitempty"`
}
