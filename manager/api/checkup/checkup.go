// Package checkup has what a node reports about itself to "skein doctor" and "skein why". Only admins may ask.
//
//	GET /skein/checkup                      Report of this node
//	GET /skein/checkup/NODE-ID              Report of any node, on a manager
//	GET /skein/checkup/NODE-ID?container=ID []netip.AddrPort: the TCP listeners of a task's container
package checkup

import (
	"net/netip"
	"time"

	"skein/runtime/reason"
)

// Path is the route of this node's report.
const Path = "/skein/checkup"

// Report is measured when it is asked for. What could not be measured is zero, and named in Warnings.
type Report struct {
	Began, Ended   time.Time // by the node's clock
	Kernel         string    // release
	CgroupVersion  string
	MissingCgroups []string `json:",omitempty"` // controllers
	Disks          []Disk
	Memory         Usage    // bytes
	Files          Usage    // descriptors of the daemon
	Conntrack      Usage    // entries
	NoRestic       bool     `json:",omitempty"` // that program is not installed
	OutdatedRestic string   `json:",omitempty"` // its version, if that is too old
	Warnings       []string `json:",omitempty"`
	Member         *Member  `json:",omitempty"` // nil outside a cluster

	MemoryUsers MemoryUsers `json:",omitempty"`
	// RouterConntrack is the fullest connection tracking table among the routers of overlay networks.
	RouterConntrack Usage `json:",omitzero"`
	// LowLimits are the sysctls that are lower than a node needs, each with the value that it needs.
	LowLimits map[string]uint64 `json:",omitempty"`
}

// Usage is how much is left of something. Total is 0 without a limit.
type Usage struct{ Free, Total uint64 }

// Below reports whether less than a percentage is free.
func (u Usage) Below(percent float64) bool { return float64(u.Free) < float64(u.Total)*percent/100 }

// Disk is the file system of one of the daemon's directories.
type Disk struct {
	Path          string
	Bytes, Inodes Usage
	Reserve       uint64 `json:",omitempty"` // free bytes below which a manager hands over the leadership, or else refuses deploys
	RollbackBytes int64  `json:",omitempty"` // of images that are kept only for rollbacks; measured on a disk that is half full
	ReadOnly      bool   `json:",omitempty"`
}

// Member is a node's view of its cluster.
type Member struct {
	Port                uint16        // TCP and UDP, for other nodes
	NotBefore, NotAfter time.Time     // of its certificate
	SessionError        string        `json:",omitempty"`
	SessionReason       reason.Reason `json:",omitzero"`
	Device              string        // that carries the tunnels
	MTU, PathMTU        int           // of the device, and the lowest to any peer in the last minute
	// Managers has by address why no connection could be made, or "".
	Managers map[string]string
	// StoppedManagers has those of these addresses that refused the connection: the machine is on, and no daemon listens.
	StoppedManagers []string `json:",omitempty"`
	// Gossip has for a sample of node ids whether they answered by UDP.
	Gossip map[string]bool
	// LostAddress is nil while the machine has the address that the node advertises, and behind NAT.
	LostAddress *LostAddress `json:",omitempty"`
	// MeshPool is the range of the routing mesh.
	MeshPool netip.Prefix `json:",omitzero"`
	// TailscaleDevice is the name of the network device of Tailscale, if that is connected.
	TailscaleDevice string `json:",omitempty"`
}
