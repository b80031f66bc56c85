package load

import "time"

// Status is what the leader knows of a service's load.
type Status struct {
	ID, Name  string
	Stack     string   `json:",omitempty"`
	Scaling   *Scaling `json:",omitempty"`
	Resources *Sizing  `json:",omitempty"`
}

// Scaling is the state of an autoscaled service.
type Scaling struct {
	Replicas, Running int
	Min, Max          int // at present, by the schedule
	Signals           []Signal
	Reason            string    // why it has this number of replicas
	Changed           time.Time `json:",omitzero"`
	// Ceiling is the number beyond which replicas have lately brought no more responses; 0 if none is known.
	Ceiling int `json:",omitempty"`
}

// Signal compares one measurement with its target.
type Signal struct {
	Name          string  // cpu, memory, requests, concurrency, latency, metric or activity
	Value, Target float64 // CPUs, bytes, requests a second, requests, seconds; Value is for the service, Target for one replica
	Replicas      int     // that it asks for
	Text          string  // the same in words
	Missing       string  `json:",omitempty"` // why Value is unknown or may be too low
}

// Sizing is the state of a service whose resources are observed.
type Sizing struct {
	Mode                string
	Spec, Current       Size
	Recommended         Size  // zero until something was measured
	PeakCPU, PeakMemory int64 // of any task within the window
	Reason              string
}
