// Package build makes images: Dockerfiles by BuildKit as a library, on the node's own image store. It knows no containers of its own: who uses
// it hands in a Runner for the processes of RUN steps. Used by cmd/daemon.
package build

import (
	"context"
	"io"
	"net/netip"
	"syscall"
)

// Runner runs the processes of build steps, isolated and limited as containers are.
type Runner interface {
	// Start makes the step's container and executes its first process. The container ends, with all its processes, when ctx is done. A program
	// that can't be executed is no error: Wait returns 126 or 127 then, and its output says why.
	Start(ctx context.Context, s Step) (Container, error)
}

// Container is a running step.
type Container interface {
	// Wait returns the first process's exit code, when all its output is written and nothing of the container is left.
	Wait() (exitCode int, err error)
	// Exec runs a further process to its end and returns its exit code.
	Exec(ctx context.Context, p Process) (exitCode int, err error)
}

// Step is one container of a build.
type Step struct {
	ID string // unique on this node: [a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}
	// Root is a directory in this process's mount namespace on which the step's root filesystem is mounted.
	Root         string
	ReadOnlyRoot bool
	Mounts       []Mount // in this order
	Process      Process
	Network      string // "" or "default": as containers have by default, "none", "host", NetworkSeparate
	Hostname     string
	ExtraHosts   []Host
	Ulimits      []Ulimit
	Resources    Resources
	CgroupParent string
	// Privileged lifts the sandbox; the build's client has been allowed to ask for it.
	Privileged bool
	// RejectMetadata keeps a step of NetworkSeparate from the cloud's metadata service.
	RejectMetadata bool
}

// NetworkSeparate leads out of the node, and to no other container.
const NetworkSeparate = "separate"

// Mount is a filesystem inside the step.
type Mount struct {
	Target   string
	Type     string // "bind", "tmpfs"
	Source   string // of a bind: a file or directory in this process's mount namespace, free of links
	Options  []string
	ReadOnly bool
}

// Process is a program to run in a step.
type Process struct {
	Args     []string
	Env      []string
	Dir      string // made when missing
	User     string // as in a Dockerfile: name or number, with an optional group
	Terminal bool
	Stdin    io.Reader // nil: nothing to read
	Stdout   io.Writer
	Stderr   io.Writer
	Resize   <-chan Size // of the terminal
	Signals  <-chan syscall.Signal
}

// Resources are limits of a whole step, as the flags of docker build give them; 0 and "" mean none.
type Resources struct {
	MemoryBytes int64
	// MemorySwapBytes is of memory and swap together; -1: as much swap as there is.
	MemorySwapBytes int64
	CPUShares       uint64
	CPUPeriod       uint64 // microseconds
	CPUQuota        int64  // microseconds in each period
	CPUs, MemNodes  string // lists as "0-3,7"
}

// Size of a terminal.
type Size struct{ Rows, Cols uint16 }

// Host is a further line of the hosts file.
type Host struct {
	Name string
	Addr netip.Addr
}

// Ulimit is a resource limit of processes, by the name that docker gives it ("nofile").
type Ulimit struct {
	Name       string
	Soft, Hard int64
}
