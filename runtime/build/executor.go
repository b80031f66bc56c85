package build

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"

	"github.com/moby/buildkit/executor"
	resources "github.com/moby/buildkit/executor/resources/types"
	gateway "github.com/moby/buildkit/frontend/gateway/pb"
	"github.com/moby/buildkit/identity"
	"github.com/moby/buildkit/solver/pb"
)

// stepExecutor has a Runner run what BuildKit wants run.
type stepExecutor struct {
	runner Runner

	mu      sync.Mutex
	running map[string]*step
}

// step is one container from Run to its end.
type step struct {
	started   chan struct{} // closed when container is set, or will never be
	container Container
}

func newExecutor(r Runner) *stepExecutor {
	return &stepExecutor{runner: r, running: map[string]*step{}}
}

// Run implements executor.Executor.
func (e *stepExecutor) Run(ctx context.Context, id string, root executor.Mount, mounts []executor.Mount, p executor.ProcessInfo, started chan<- struct{}) (_ resources.Recorder, err error) {
	if id == "" {
		id = identity.NewID()
	}
	if err := executor.ValidContainerID(id); err != nil {
		return nil, err
	}
	st := &step{started: make(chan struct{})}
	e.mu.Lock()
	e.running[id] = st
	e.mu.Unlock()
	begin := sync.OnceFunc(func() {
		close(st.started)
		if started != nil {
			close(started)
		}
	})
	defer func() {
		begin()
		e.mu.Lock()
		delete(e.running, id)
		e.mu.Unlock()
	}()
	spec, release, err := newStep(ctx, id, root, mounts, p)
	if err != nil {
		return nil, err
	}
	defer release()
	// Nothing of the container may be left when its mounts go.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := e.runner.Start(ctx, spec)
	if err != nil {
		return nil, fmt.Errorf("start the step's container: %w", err)
	}
	st.container = c
	begin()
	code, err := c.Wait()
	return nil, verdict(ctx, p.Meta, code, err)
}

// Exec implements executor.Executor.
func (e *stepExecutor) Exec(ctx context.Context, id string, p executor.ProcessInfo) error {
	e.mu.Lock()
	st := e.running[id]
	e.mu.Unlock()
	if st == nil {
		return fmt.Errorf("no container %s: it has ended", id)
	}
	select {
	case <-st.started:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if st.container == nil {
		return fmt.Errorf("container %s has not started", id)
	}
	proc, release := newProcess(ctx, p)
	defer release()
	code, err := st.container.Exec(ctx, proc)
	return verdict(ctx, p.Meta, code, err)
}

// verdict tells BuildKit how a process ended.
func verdict(ctx context.Context, m executor.Meta, code int, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return &gateway.ExitError{ExitCode: gateway.UnknownExitStatus, Err: err}
	case m.ValidExitCodes == nil && code == 0, slices.Contains(m.ValidExitCodes, code):
		return nil
	}
	return &gateway.ExitError{ExitCode: uint32(code)}
}

// newStep mounts what the step needs and describes it. release undoes the mounts, and takes away what they left in the layer.
func newStep(ctx context.Context, id string, root executor.Mount, mounts []executor.Mount, p executor.ProcessInfo) (_ Step, release func(), err error) {
	m := &mounter{ctx: ctx}
	defer func() {
		if err != nil {
			m.release()
		}
	}()
	dir, err := m.root(root)
	if err != nil {
		return Step{}, nil, err
	}
	meta := p.Meta
	s := Step{
		ID: id, Root: dir, ReadOnlyRoot: meta.ReadonlyRootFS || root.Readonly, Hostname: meta.Hostname, CgroupParent: meta.CgroupParent,
		Privileged: meta.SecurityMode == pb.SecurityMode_INSECURE, Resources: newResources(meta.LinuxResources),
	}
	switch meta.NetMode {
	case pb.NetMode_HOST:
		s.Network = "host"
	case pb.NetMode_NONE:
		s.Network = "none"
	}
	for _, h := range meta.ExtraHosts {
		addr, ok := netip.AddrFromSlice(h.IP)
		if !ok {
			return Step{}, nil, fmt.Errorf("extra host %s: %v is not an address", h.Host, h.IP)
		}
		s.ExtraHosts = append(s.ExtraHosts, Host{Name: h.Host, Addr: addr.Unmap()})
	}
	for _, u := range meta.Ulimit {
		s.Ulimits = append(s.Ulimits, Ulimit{Name: u.Name, Soft: u.Soft, Hard: u.Hard})
	}
	for _, mt := range mounts {
		ms, err := m.mount(mt)
		if err != nil {
			return Step{}, nil, fmt.Errorf("mount %s: %w", mt.Dest, err)
		}
		s.Mounts = append(s.Mounts, ms...)
	}
	m.onRelease(stubs(ctx, dir, mounts, meta.RemoveMountStubsRecursive))
	proc, end := newProcess(ctx, p)
	m.onRelease(end)
	s.Process = proc
	return s, m.release, nil
}

func newResources(r *pb.LinuxResources) Resources {
	if r == nil {
		return Resources{}
	}
	return Resources{
		MemoryBytes: r.Memory, MemorySwapBytes: r.MemorySwap, CPUShares: r.CpuShares, CPUPeriod: r.CpuPeriod, CPUQuota: r.CpuQuota,
		CPUs: r.CpusetCpus, MemNodes: r.CpusetMems,
	}
}

// newProcess describes a process. release ends what serves it.
func newProcess(ctx context.Context, p executor.ProcessInfo) (_ Process, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	out := Process{
		Args: p.Meta.Args, Env: p.Meta.Env, Dir: p.Meta.Cwd, User: p.Meta.User, Terminal: p.Meta.Tty, Stdout: io.Discard, Stderr: io.Discard, Signals: p.Signal,
	}
	// An interface that holds a nil pointer is not nil.
	if p.Stdin != nil {
		out.Stdin = p.Stdin
	}
	if p.Stdout != nil {
		out.Stdout = p.Stdout
	}
	if p.Stderr != nil {
		out.Stderr = p.Stderr
	}
	if p.Resize != nil {
		sizes := make(chan Size)
		out.Resize = sizes
		go passSizes(ctx, p.Resize, sizes)
	}
	return out, cancel
}

func passSizes(ctx context.Context, from <-chan executor.WinSize, to chan<- Size) {
	for {
		select {
		case <-ctx.Done():
			return
		case w, ok := <-from:
			if !ok {
				return
			}
			select {
			case to <- Size{Rows: uint16(w.Rows), Cols: uint16(w.Cols)}:
			case <-ctx.Done():
				return
			}
		}
	}
}
