package record

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/overlay"
	"skein/runtime/reason"
)

// Container is the record of one container.
type Container struct {
	ID         string
	Name       string
	Created    time.Time
	Image      string // image id
	Config     *container.Config
	HostConfig *container.HostConfig
	Networks   map[string]*network.EndpointSettings
	Sandbox    overlay.Sandbox
	Task       string        `json:",omitempty"` // cluster task this container carries out
	Volumes    []Volume      `json:",omitempty"`
	Inherited  []mount.Mount `json:",omitempty"` // binds of other containers
	// HostPorts are a task's in mode host; the mesh publishes them.
	HostPorts []overlay.HostPort `json:",omitempty"`
	Files     []File             `json:",omitempty"` // secrets and configs of a task
	Attached  bool               `json:",omitempty"` // holds addresses on networks of the cluster though it is no task
	Links     []Link             `json:",omitempty"` // of the default bridge network
	State     State

	Manifest        *ocispec.Descriptor `json:",omitempty"` // of the image
	DefaultRotation bool                `json:",omitempty"` // nobody set max-size and max-file of the log

	// FirstStartPeriod is that of the task's assignment, until the health monitor has seen the end of the first start.
	FirstStartPeriod time.Duration `json:",omitempty"`

	Damage string `json:"-"` // why this is not the whole record; it is not written then
}

// State is the changing part of a record.
type State struct {
	Status        container.ContainerState
	Pid           int
	ExitCode      int
	OOMKilled     bool
	Error         string
	StartedAt     time.Time
	FinishedAt    time.Time
	RestartCount  int
	Backoff       int  `json:",omitempty"` // short runs in a row; decides the delay of the next restart
	StoppedByUser bool // no restart policy applies
	Clean         bool // runtime state and sandbox of the last run are removed
	Held          bool `json:",omitempty"` // its pause is the daemon's own, and ends with the daemon
	// EndedBy says who ended the last run. It is empty if that ended by itself.
	EndedBy reason.Cause `json:",omitempty"`
	// OOMBelowLimit is that of runtime.Exit. It counts only with OOMKilled.
	OOMBelowLimit bool `json:",omitempty"`
	// StopSignaledAt is when the node sent the stop signal to the last run of a task. A client's "stop" or "kill" does not set it.
	StopSignaledAt time.Time `json:",omitzero"`
	// LayerFreed spares the clean-up a second look at a writable layer that it has emptied since the last run.
	LayerFreed bool `json:"-"`
	// OutputLost is that of runtime.Exit, for the last run. It is not stored: the client's connection ends with the daemon.
	OutputLost bool `json:"-"`
}

// Slot names the replica that a task's container belongs to: SERVICE.SLOT, or SERVICE.NODE for a global service.
func (r Container) Slot() string {
	return strings.TrimSuffix(r.Config.Labels["com.docker.swarm.task.name"], "."+r.Task)
}

// InFirstStart reports whether the start period of the container's health check is prolonged.
func (r Container) InFirstStart() bool {
	return r.HealthCheck() != nil && r.FirstStartPeriod > r.HealthCheck().StartPeriod
}

// Published lists the ports that are reached by addresses of this node.
func (r Container) Published() []overlay.HostPort {
	out := slices.Clone(r.HostPorts)
	for _, b := range r.Sandbox.Bridges {
		out = append(out, b.Ports...)
	}
	return out
}

// Active reports whether the container has processes.
func (s State) Active() bool {
	return s.Status == container.StateRunning || s.Status == container.StatePaused
}

// PausedByDaemon reports whether the container is paused for work of the daemon, such as a backup. That pause ends by itself.
func (s State) PausedByDaemon() bool { return s.Status == container.StatePaused && s.Held }

// PausedByUser reports whether the container is paused until somebody unpauses it.
func (s State) PausedByUser() bool { return s.Status == container.StatePaused && !s.Held }

// GraceLeft returns how much of a grace period the run has left. It is never more than the whole, also if the clock was set back.
// A period below 0 has no end.
func (s State) GraceLeft(period time.Duration, now time.Time) time.Duration {
	if s.StopSignaledAt.IsZero() || period < 0 {
		return period
	}
	elapsed := max(0, now.Sub(s.StopSignaledAt))
	return max(0, period-elapsed)
}

// Bindings are the ports that a container publishes.
func (r Container) Bindings() network.PortMap {
	out := network.PortMap{}
	for p, b := range r.HostConfig.PortBindings {
		if len(b) == 0 {
			b = []network.PortBinding{{}}
		}
		out[p] = b
	}
	if r.HostConfig.PublishAllPorts {
		for p := range r.Config.ExposedPorts {
			if _, ok := out[p]; !ok {
				out[p] = []network.PortBinding{{}}
			}
		}
	}
	return out
}

// File is a secret or config in a container's record.
type File struct {
	Source string // below the run directory
	Target string
}

// Link is a name that a container on the default bridge has for another.
type Link struct {
	ID    string // of the other
	Alias string
}

// Volume is a volume of a container.
type Volume struct {
	Name      string
	Target    string
	ReadOnly  bool              `json:",omitempty"`
	NoCopy    bool              `json:",omitempty"`
	Anonymous bool              `json:",omitempty"` // made for this container
	Subpath   string            `json:",omitempty"`
	Labels    map[string]string `json:"-"`          // for a volume that is made with the container
	Options   map[string]string `json:"-"`          // likewise
	Driver    string            `json:",omitempty"` // its plugin; before the container is registered, the driver that was asked for
}

// HealthCheck is the container's check, or nil: none, disabled, or empty.
func (r Container) HealthCheck() *container.HealthConfig {
	h := r.Config.Healthcheck
	if h == nil || len(h.Test) < 2 || h.Test[0] == "NONE" {
		return nil
	}
	return h
}
