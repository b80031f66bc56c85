package policy

// Wait is what an update waits for.
type Wait int

// The waits.
const (
	NoWait Wait = iota
	ForStart
	ForProof
	ForDelay
	ForResponses
	ForMonitor
	ForNode
)

var waitTexts = map[Wait]string{
	ForStart:     "waiting for a new task to be ready",
	ForProof:     "watching the first new task before replacing more",
	ForDelay:     "waiting for update_config.delay",
	ForResponses: "checking the responses of the new version",
	ForMonitor:   "watching for failures",
	ForNode:      "waiting for a node",
}

// String is what a deploy shows. It is empty for NoWait.
func (w Wait) String() string { return waitTexts[w] }
