// Package taskusage measures tasks for the leader, and changes their limits while they run. It does nothing until it is asked.
package taskusage

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/engine/stats"
	"skein/agent/engine/tasks"
	"skein/manager/api/usagepb"
)

// Engine has the node's containers.
type Engine interface {
	TaskContainer(id string) tasks.Container
	ContainerUpdate(ctx context.Context, ref string, req container.UpdateConfig) (container.UpdateResponse, error)
}

// Server is the node's usagepb.UsageServer.
type Server struct {
	usagepb.UnimplementedUsageServer
	// Memory, if set, measures the node.
	Memory func() (availableBytes, totalBytes int64)

	engine   Engine
	stateDir string
	start    time.Time

	failedLookups func(containerID string) []string

	mu     sync.Mutex
	meters map[string]meter // by task: each runs once
}

// New returns a server for the tasks of an engine, and the disk of a directory.
func New(e Engine, stateDir string, failedLookups func(containerID string) []string) *Server {
	return &Server{engine: e, stateDir: stateDir, failedLookups: failedLookups, start: time.Now(), meters: map[string]meter{}}
}

// Sample measures the tasks that run. Those that wait for their start get their limits too.
func (s *Server) Sample(ctx context.Context, req *usagepb.SampleRequest) (*usagepb.SampleReply, error) {
	s.forgetRemoved()
	reply := &usagepb.SampleReply{}
	reply.DiskBytes, reply.TotalDiskBytes = kernel.Disk(s.stateDir)
	if s.Memory != nil {
		reply.AvailableMemoryBytes, reply.TotalMemoryBytes = s.Memory()
	}

	for _, t := range req.Tasks {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		c := s.engine.TaskContainer(t.Id)
		if c == nil {
			continue
		}
		r, _, _ := c.Watch()
		sample := &usagepb.TaskSample{Id: t.Id, ClockNanos: s.start.UnixNano() + int64(time.Since(s.start))}
		if r.State.Active() {
			s.measure(sample, r)
			// Only a name without a dot can be that of a service.
			sample.FailedLookups = slices.DeleteFunc(s.failedLookups(r.ID), func(name string) bool { return strings.Contains(name, ".") })
		}
		if err := s.resize(ctx, r, t.Limits, sample.MemoryBytes); err != nil {
			sample.LimitsError = err.Error()
		}
		if sample.CpuNanos > 0 {
			reply.Tasks = append(reply.Tasks, sample)
		}
	}
	return reply, nil
}

// meter dates the kernel's kills, of which there is only a count.
type meter struct {
	stats.Meter
	kills, killNanos int64
}

func (s *Server) measure(sample *usagepb.TaskSample, r record.Container) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, ok := s.meters[sample.Id]
	if !ok {
		if m.Meter, ok = stats.NewMeter(r.State.Pid); !ok {
			return
		}
		if r.State.StartedAt.Before(s.start) { // its kills may be months old
			m.kills = m.Kills()
		}
	}
	if kills := m.Kills(); kills > m.kills {
		m.kills, m.killNanos = kills, sample.ClockNanos
	}
	sample.CpuNanos, sample.MemoryBytes = m.Usage()
	sample.KillNanos, s.meters[sample.Id] = m.killNanos, m
}

func (s *Server) forgetRemoved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.meters, func(task string, _ meter) bool { return s.engine.TaskContainer(task) == nil })
}

func (s *Server) resize(ctx context.Context, r record.Container, want *usagepb.Limits, usedBytes int64) error {
	if want == nil {
		return nil
	}
	change, kept := changeTo(&r.HostConfig.Resources, want, usedBytes)
	if change.NanoCPUs != 0 || change.Memory != 0 || change.MemoryReservation != 0 {
		// Once the kernel has the limits the record must follow, also if the leader no longer waits.
		if _, err := s.engine.ContainerUpdate(context.WithoutCancel(ctx), r.ID, container.UpdateConfig{Resources: change}); err != nil {
			return err
		}
	}
	return kept
}

// changeTo returns the limits that differ. A memory limit is not lowered to less than a tenth above what is in use, where the kernel would
// soon kill: the error says so, and the other changes are still good.
func changeTo(has *container.Resources, want *usagepb.Limits, usedBytes int64) (change container.Resources, kept error) {
	if cpus := min(want.NanoCpus, int64(runtime.NumCPU())*1e9); cpus != has.NanoCPUs {
		change.NanoCPUs = cpus
	}
	switch m := want.MemoryBytes; {
	case m == 0 || m == has.Memory:
	case m < has.Memory && m < usedBytes+usedBytes/10:
		kept = fmt.Errorf("it uses %s of memory, too much for a limit of %s", units.BytesSize(float64(usedBytes)), units.BytesSize(float64(m)))
	case has.MemorySwap <= 0:
		change.Memory = m
	case want.FixedSwap:
		change.Memory, change.MemorySwap = m, m+has.MemorySwap-has.Memory
	default:
		change.Memory, change.MemorySwap = m, 2*m
	}
	if m := want.MemoryReservationBytes; has.MemoryReservation > 0 && m >= spec.MinMemory && m != has.MemoryReservation {
		change.MemoryReservation = m
	}
	return change, kept
}
