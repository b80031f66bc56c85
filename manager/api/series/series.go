// Package series has the answer of GET /skein/series: what the cluster, its nodes and its services used lately.
//
// The query has kind (default: cluster); optionally ref, the name or id of one node or service (for tasks: of their service); and since, a
// duration such as 15m. Without since each series has its newest point only, as tasks always do. The busiest series come first.
package series

import "time"

// The kinds of objects.
const (
	Cluster = "cluster"
	Node    = "node"
	Service = "service"
	Task    = "task"
)

// Series is the history of one object.
type Series struct {
	Kind, ID, Name string
	Stack          string  `json:",omitempty"`
	Node           string  `json:",omitempty"` // the name of a task's node
	Problem        string  `json:",omitempty"` // why the newest figures are incomplete
	Points         []Point // the oldest first, at uneven intervals
}

// Point is what tasks used. Rates are means since the point before.
type Point struct {
	Time        time.Time
	Tasks       int     // that run
	CPUs        float64 // 1 is one core
	MemoryBytes int64   // without cached files

	// Of nodes and the cluster. The disk is the file system of the state directory.
	TotalCPUs        float64 `json:",omitempty"`
	TotalMemoryBytes int64   `json:",omitempty"`
	DiskBytes        int64   `json:",omitempty"`
	TotalDiskBytes   int64   `json:",omitempty"`

	// Of services with routes and the cluster.
	RequestsPerSecond float64 `json:",omitempty"`
	ErrorsPerSecond   float64 `json:",omitempty"`
	P95Seconds        float64 `json:",omitempty"`
}
