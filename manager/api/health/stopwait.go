package health

import "time"

// StopWait says that new tasks of a service cannot start before old ones have stopped. These are the details of the code waits-for-stop.
type StopWait struct {
	// Tasks is how many new tasks wait.
	Tasks int
	// GraceEnds is when the last stop_grace_period of the old tasks ends, if each got its stop signal when it was told to stop.
	// A task with open connections gets the signal later.
	GraceEnds time.Time
	// StartFirstHelps says that the update order start-first is allowed, and would end the wait.
	StartFirstHelps bool `json:",omitempty"`
	// Text explains the wait.
	Text string
}
