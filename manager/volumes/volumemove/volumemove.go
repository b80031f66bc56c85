// Package volumemove carries volumes from one node to another. The files go through the manager that was asked, since nodes take volumes from
// managers only. Who uses it: cmd/daemon/member, and package standbys for a running service with a project folder.
package volumemove

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
	"skein/manager/volumes"
)

// Manager is the one that was asked.
type Manager struct {
	NodeID   string
	Control  api.ControlClient
	DialNode func(id, addr string) (*grpc.ClientConn, error)
}

// Move keeps the files safe by its order: all volumes are on the target's disk, then the tasks follow, then the source deletes its own.
func (m Manager) Move(ctx context.Context, r endpoint.VolumeMove) (endpoint.VolumeMove, error) {
	req := &api.VolumeMoveRequest{Volumes: r.Volumes, From: r.From, Here: m.NodeID, To: r.To}
	plan, err := m.Control.MoveVolumes(ctx, req)
	if err != nil {
		return r, fmt.Errorf("move volumes: %w", err)
	}
	r.Volumes = slices.Concat(r.Volumes, plan.Anonymous)
	req.Volumes = r.Volumes
	req.From, req.To = plan.FromNode, plan.ToNode
	r.From, r.To = plan.FromHostname, plan.ToHostname
	if err := m.CheckFolders(ctx, plan, r.Volumes); err != nil {
		return r, err
	}
	source, err := m.DialNode(plan.FromNode, plan.FromAddr)
	if err != nil {
		return r, err
	}
	defer source.Close()
	target, err := m.DialNode(plan.ToNode, plan.ToAddr)
	if err != nil {
		return r, err
	}
	defer target.Close()

	// When the request ends, a copy that is not whole goes with its stream. The others are told.
	streams, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var copies []volumeCopy
	for _, name := range r.Volumes {
		if volumes.IsInsideAny(name, r.Volumes) {
			continue // Its files travel with the outer folder.
		}
		c := volumeCopy{name: name}
		if err := c.run(ctx, streams, source, target); err != nil {
			return r, errors.Join(fmt.Errorf("move volume %s from %s to %s: %w", name, r.From, r.To, err), dropCopies(copies))
		}
		copies = append(copies, c)
	}
	req.Apply = true
	if _, err := m.Control.MoveVolumes(streams, req); err != nil {
		if errdefs.IsConflict(err) || errdefs.IsFailedPrecondition(err) || errdefs.IsInvalidArgument(err) || errdefs.IsNotFound(err) {
			return r, errors.Join(fmt.Errorf("move volumes: %w", err), dropCopies(copies))
		}
		return r, fmt.Errorf("move volumes: they are whole on %s and on %s, and it is not known where their services will run: see it when the managers answer, and remove the others: %w", r.From, r.To, err)
	}
	// The target stores its identity before the source's copy goes, so that a state from an old backup finds it. Failing that, its next report does.
	_, _ = volumepb.NewNodeVolumesClient(target).Refresh(streams, &volumepb.RefreshRequest{})
	for _, c := range copies {
		if err := finish(c.source, true); err != nil {
			return r, fmt.Errorf("volume %s has moved to %s, and %s has it still: remove it there: %w", c.name, r.To, r.From, err)
		}
	}
	return r, nil
}

// CheckFolders asks both nodes whether the folders among some names can move. Tasks may still run with them.
func (m Manager) CheckFolders(ctx context.Context, plan *api.VolumeMovePlan, names []string) error {
	for _, name := range names {
		if !path.IsAbs(name) || volumes.IsInsideAny(name, names) {
			continue
		}
		check := &volumepb.Switch{Stamp: &volumepb.Stamp{Name: name}}
		for _, other := range names {
			if volumes.IsInside(other, name) {
				check.Inner = append(check.Inner, &volumepb.Stamp{Name: other})
			}
		}

		if err := m.checkFolder(ctx, plan.FromNode, plan.FromAddr, check); err != nil {
			return fmt.Errorf("node %s: %w", plan.FromHostname, err)
		}
		if plan.ToNode == "" {
			continue // The target is not chosen yet.
		}
		if err := m.checkFolder(ctx, plan.ToNode, plan.ToAddr, check); err != nil {
			return fmt.Errorf("node %s: %w", plan.ToHostname, err)
		}
	}
	return nil
}

// checkFolder uses the check of a switch: the folders that cannot move are those that cannot be put aside.
func (m Manager) checkFolder(ctx context.Context, node, addr string, check *volumepb.Switch) error {
	conn, err := m.DialNode(node, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = volumepb.NewNodeVolumesClient(conn).Refresh(ctx, &volumepb.RefreshRequest{Check: check})
	return api.FromGRPC(err)
}

type volumeStream = grpc.BidiStreamingClient[api.VolumePart, api.VolumePart]

// volumeCopy is a volume that is whole on two nodes, which wait whether to remove it.
type volumeCopy struct {
	name           string
	source, target volumeStream
}

// run returns when the target's disk has the volume, or when ctx ends before. The streams live on.
func (c *volumeCopy) run(ctx, streams context.Context, source, target *grpc.ClientConn) (err error) {
	if c.source, err = api.NewAgentClient(source).SendVolume(streams); err != nil {
		return api.FromGRPC(err)
	}
	if c.target, err = api.NewAgentClient(target).ReceiveVolume(streams); err != nil {
		return api.FromGRPC(err)
	}
	if err := c.source.Send(&api.VolumePart{Name: c.name}); err != nil && err != io.EOF { // the end: Recv says why
		return api.FromGRPC(err)
	}
	for whole := false; !whole; {
		part, err := c.source.Recv()
		if err != nil {
			return api.FromGRPC(err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := c.target.Send(part); err == io.EOF {
			break
		} else if err != nil {
			return api.FromGRPC(err)
		}
		whole = part.Whole
	}
	_, err = c.target.Recv()
	return api.FromGRPC(err)
}

// dropCopies has the target remove what it got.
func dropCopies(copies []volumeCopy) error {
	var errs []error
	for _, c := range slices.Backward(copies) {
		if err := finish(c.target, true); err != nil {
			errs = append(errs, fmt.Errorf("the copy of volume %s is still there: %w", c.name, err))
		}
	}
	return errors.Join(errs...)
}

// finish says the last word on a volume, and waits until the node has done it.
func finish(s volumeStream, remove bool) error {
	if err := s.Send(&api.VolumePart{Remove: remove}); err != nil && err != io.EOF {
		return api.FromGRPC(err)
	}
	if err := s.CloseSend(); err != nil {
		return api.FromGRPC(err)
	}
	if _, err := s.Recv(); err != io.EOF {
		return api.FromGRPC(err)
	}
	return nil
}
