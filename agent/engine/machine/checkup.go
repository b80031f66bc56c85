package machine

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/system"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/overlay"
)

// Engine is what a checkup needs of the node's engine.
type Engine interface {
	Info(context.Context) (system.Info, error)
	ContainerInspect(ctx context.Context, ref string, size bool) (container.InspectResponse, error)
}

// Cluster is the node's place in a cluster.
type Cluster interface {
	// Checkup returns the cluster's part of a report, nil outside of one, and the address of the node's VXLAN packets.
	Checkup(context.Context) (m *checkup.Member, underlay string, manages bool)
}

// Checkup answers the routes of package checkup.
type Checkup struct {
	StateDir, RunDir string
	Reserve          int64 // free bytes that a manager needs
	Engine           Engine
	Network          *overlay.Driver
	Cluster          Cluster
	Conditions       func() api.Conditions
	Warnings         func() []string // of the daemon's other parts
	MemoryUsers      func(stack string) checkup.MemoryUsers
	RollbackBytes    func(context.Context) int64
}

// Answer returns the node's report, or the listeners of a container if one is named.
func (c Checkup) Answer(ctx context.Context, container string) (any, error) {
	if container != "" {
		found, err := c.Engine.ContainerInspect(ctx, container, false)
		if err != nil {
			return nil, err
		}
		return Listeners(found.State.Pid)
	}

	r := Read(c.StateDir, c.RunDir)
	r.MemoryUsers = c.MemoryUsers("")
	r.LowLimits = c.Network.LowLimits()
	r.RouterConntrack = usage(c.Network.RouterConnections(), r.Conntrack.Total)
	if disk := &r.Disks[0]; disk.Bytes.Below(50) { // It takes a call to the leader.
		disk.RollbackBytes = c.RollbackBytes(ctx)
	}

	for _, condition := range c.Conditions() {
		// The figures of the disks already give a full one a finding, with a better fix.
		if condition.Kind != api.NodeCondition_DISK_FULL {
			r.Warnings = append(r.Warnings, "the node is unfit: "+condition.Detail)
		}
	}
	r.Warnings = append(r.Warnings, c.Warnings()...)
	info, err := c.Engine.Info(ctx)
	r.Warnings = append(r.Warnings, info.Warnings...)
	if err != nil {
		r.Warnings = append(r.Warnings, err.Error())
	}
	m, underlay, manages := c.Cluster.Checkup(ctx)
	if manages {
		r.Disks[0].Reserve = uint64(c.Reserve)
	}
	if m != nil {
		host, err := c.Network.Facts()
		if err != nil {
			r.Warnings = append(r.Warnings, err.Error())
		}
		m.Device, m.MTU, m.PathMTU = Device(underlay), host.UnderlayMTU, host.PathMTU
		m.MeshPool = host.MeshPool
		m.TailscaleDevice = tailscaleDevice()
	}
	r.Member, r.Ended = m, time.Now()
	return r, nil
}
