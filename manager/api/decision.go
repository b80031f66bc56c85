package api

import "time"

// LabelFreeze is "on" for a service, or for the whole cluster, about which the managers are to decide nothing by themselves.
const LabelFreeze = "skein.freeze"

// Decision is something that the cluster did by itself. It is stored as JSON.
type Decision struct {
	Time      time.Time
	Action    string // one word, such as "scale"
	Object    string // the name of the service, stack, node or host
	ServiceID string `json:",omitempty"`
	Stack     string `json:",omitempty"` // its readers see the decision
	Reason    string // what was done and why, with the numbers
}
