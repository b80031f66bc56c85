package checkup

import (
	"io/fs"
	"net/netip"
)

// ProbeAgent is the User-Agent of the requests that "skein why" sends to routes. Proxies do not count them.
const ProbeAgent = "skein-why"

// Evidence is what a node has seen of a task. Counts are since its start. Of a task that has ended only Lookups are known.
type Evidence struct {
	Lookups []string `json:",omitempty"` // names that it could not resolve lately

	Periods, Throttled uint64 // of its CPU limit: those in which it ran, and those in which it had to wait
	MemoryKills        uint64
	KilledBelowLimit   bool   `json:",omitempty"` // the node ran out of memory: the task has not reached a limit of its own
	RefusedForks       uint64 // by its limit of processes
	Zombies            int
	Files, MaxFiles    uint64 // of the process that is nearest to its limit of open files

	FailedConnects uint64           // attempts that were refused, or given up
	Unanswered     []netip.AddrPort `json:",omitempty"` // connections that it still tries to open
	Awaited        []netip.AddrPort `json:",omitempty"` // servers with an open connection that has been silent for a second
	Busy           []netip.AddrPort `json:",omitempty"` // servers that had a call open for most of its clients, twice and a second apart
	Backlog        uint32           // connections that it has not accepted

	UID    uint32  // of its newest process
	Mounts []Mount `json:",omitempty"`
}

// Mount is a mount as the task sees it.
type Mount struct {
	Target                string
	Mode                  fs.FileMode
	UID, GID              uint32
	Size                  uint64 // bytes of its file system
	Empty, Full, ReadOnly bool   `json:",omitempty"`
}
