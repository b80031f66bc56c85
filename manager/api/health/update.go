package health

// Update is an update or a rollback of a service that has not finished. These are the details of the code updating.
type Update struct {
	// Rollback says that the service returns to an earlier version.
	Rollback bool `json:",omitempty"`
	// Paused says that it goes no further until somebody changes the service. It then has no Wait.
	Paused bool `json:",omitempty"`
	// UpToDate of the Wanted tasks run the version that it leads to.
	UpToDate, Wanted int
	// Wait is what it waits for: node, start, proof, delay, responses, monitor or canary. It is empty between two steps.
	Wait UpdateWait `json:",omitempty"`
	// Detail says the same in words. It may quote a container: escape it for display.
	Detail string `json:",omitempty"`
}

// UpdateWait is what an Update waits for.
type UpdateWait string

// The waits of an Update.
const (
	WaitsForNode      UpdateWait = "node"      // a node that can take a new task, or one that is away
	WaitsForStart     UpdateWait = "start"     // a new task is not ready yet
	WaitsForProof     UpdateWait = "proof"     // the first new task is watched before more are replaced
	WaitsForDelay     UpdateWait = "delay"     // update_config.delay
	WaitsForResponses UpdateWait = "responses" // those of the new version are being checked
	WaitsForMonitor   UpdateWait = "monitor"   // the last new tasks are watched for failures
	WaitsForCanary    UpdateWait = "canary"    // the next step of a canary or blue/green update
)
