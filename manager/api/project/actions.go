package project

// Action is a kind of change to a stack.
type Action string

// The actions that the state of a stack can rule out.
const (
	// ActionDeploy is a deploy, a rollback, a change of variables, or a stop.
	ActionDeploy Action = "deploy"
	// ActionChangeService is an update of one service, or a run of one job.
	ActionChangeService Action = "change-service"
	// ActionRemove is the removal of the stack.
	ActionRemove Action = "remove"
)
