package requestspb

// Streams says how the open WebSockets and event streams of a service are spread over its tasks.
type Streams struct {
	// ByTask has the count of each ready task, by its id. It includes those that have none.
	ByTask map[string]int
	// Uncounted are the nodes that may pass streams on, and have not said how many: they have not responded in time, or are too old.
	Uncounted []string `json:",omitempty"`
	// StartsFirst is set if a restart would start each new task before it stops the old one: the update order says so, the service's
	// data allows it, and there is room for an extra task.
	StartsFirst bool
}
