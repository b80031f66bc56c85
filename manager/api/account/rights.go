package account

import "skein/manager/api/project"

// Caller is the user who asks.
type Caller struct {
	User
	// Rights is set if the query has `rights=1`, unless the user is an admin, who may do everything.
	Rights *Rights `json:",omitempty"`
	// RefusedActions are those that the state of the query's stack rules out now, whatever the rights. They bind an admin too.
	RefusedActions []project.Action `json:",omitempty"`
}

// Rights is what the access rules allow a user, for a client that offers nothing else.
type Rights struct {
	// Deploy: the user may deploy at least one stack.
	Deploy bool `json:",omitempty"`
	// Confined: the user reads only stacks, and so gets no figures of nodes or of the whole cluster.
	Confined bool `json:",omitempty"`
	// Stack is about the stack that the query names.
	Stack *StackRights `json:",omitempty"`
}

// StackRights is what a user may do with a stack as it is now. A change can need further grants for what it brings.
type StackRights struct {
	// Deploy: the user has the role, and so may read its files, variables and requests, silence its alerts, and remove it.
	Deploy bool `json:",omitempty"`
	// Change: the user has the grants of all its services too, and so may deploy, roll back, stop and start it, and change its variables.
	Change bool `json:",omitempty"`
	// Preview: the user may make and remove its previews.
	Preview bool `json:",omitempty"`
	// BackUp: the user may start all its backups at once.
	BackUp bool `json:",omitempty"`
	// Services names those that the user may update, run and enter.
	Services []string `json:",omitempty"`
	// Volumes names those whose backup the user may start.
	Volumes []string `json:",omitempty"`
	// Protected has the ids of the secrets and configs whose content the user may not change.
	Protected []string `json:",omitempty"`
}
