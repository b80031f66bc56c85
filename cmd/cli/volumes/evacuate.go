package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// Evacuation moves all data that holds a task off a node, so that a drain leaves no task waiting. It serves "node update --move-volumes"
// and "machine rm".
type Evacuation struct {
	// Ask sends a request to a manager.
	Ask  func(ctx context.Context, method, path string, body, into any) error
	Node string
	// Force goes on without the data that cannot move, if MayStayByForce allows that.
	Force bool
	// IgnoreMembers goes on although a member set is incomplete.
	IgnoreMembers bool
	// Destination, if set, returns the node that a volume must move to, or "" for any that fits.
	Destination func(volume.Volume) string
	Out, Err    io.Writer
}

// HoldsTask reports whether a task would wait for a volume from the list of one node.
func HoldsTask(v volume.Volume) bool {
	return v.Copies[0].Bound && v.Copies[0].State != volume.Spare
}

// IsOutsideProject reports whether a volume is a path of its machine, which Skein never copies.
func IsOutsideProject(v volume.Volume) bool { return v.Kind == volume.Bind && !v.Folder }

// MayStayByForce reports whether --force leaves a volume behind that cannot move. Scripts pass that flag for other reasons, and rely on
// it not to strand the named volume of a service.
func MayStayByForce(v volume.Volume) bool { return v.Kind != volume.Named || !HoldsTask(v) }

// Run moves nothing unless the managers expect all of it to move. The tasks of a move that fails all the same start again where they were.
func (e Evacuation) Run(ctx context.Context) error {
	var all []volume.Volume
	if err := e.Ask(ctx, http.MethodGet, volume.Path+"?node="+url.QueryEscape(e.Node), nil, &all); err != nil {
		return err
	}
	toMove := slices.DeleteFunc(all, func(v volume.Volume) bool { return !HoldsTask(v) || IsOutsideProject(v) })
	if len(toMove) == 0 {
		return nil
	}

	if err := e.checkMembers(ctx, toMove[0].Copies[0].NodeID); err != nil {
		return err
	}
	plans, err := e.planAll(ctx, toMove)
	if err != nil {
		return err
	}

	var moved []string
	for _, v := range toMove {
		if slices.Contains(moved, v.Name) {
			continue // Another volume of its tasks has taken it along.
		}
		printPlan(e.Err, plans[v.Name])

		request := volume.Request{Name: v.Name}
		if e.Destination != nil {
			request.Node = e.Destination(v)
		}

		var handover volume.Handover
		err := e.Ask(ctx, http.MethodPost, endpoint.MoveRunningVolume.Path, request, &handover)
		switch {
		case err == nil:
			moved = append(moved, handover.Volumes...)
			printHandover(e.Out, handover)
		case e.mayStay(v):
			fmt.Fprintln(e.Err, "WARNING:", printable.Line(err.Error()))
		default:
			return err
		}
	}
	return ctx.Err()
}

func (e Evacuation) mayStay(v volume.Volume) bool { return e.Force && MayStayByForce(v) }

// planAll returns the plans by volume. Its error names each volume that must move and cannot.
func (e Evacuation) planAll(ctx context.Context, toMove []volume.Volume) (map[string]volume.Plan, error) {
	plans := map[string]volume.Plan{}
	var refusals []error
	for _, v := range toMove {
		plan, err := e.Plan(ctx, v.Name)
		if err != nil {
			return nil, err
		}
		if plan.Refusal != "" && !e.mayStay(v) {
			refusals = append(refusals, fmt.Errorf("volume %s cannot move: %s", printable.Line(v.Name), printable.Line(plan.Refusal)))
		}
		plans[v.Name] = plan
	}
	return plans, errors.Join(refusals...)
}

// Plan asks whether a volume can leave the node.
func (e Evacuation) Plan(ctx context.Context, name string) (plan volume.Plan, _ error) {
	request := volume.PlanRequest{Action: volume.Move, Name: name, Node: e.Node}
	err := e.Ask(ctx, http.MethodPost, endpoint.PlanVolume.Path, request, &plan)
	if err != nil {
		return plan, fmt.Errorf("find out whether volume %s can move: %w", printable.Line(name), err)
	}
	return plan, nil
}

// checkMembers refuses to move the volumes of a node that is to be drained while a member there is held. A move stops its tasks at once.
func (e Evacuation) checkMembers(ctx context.Context, nodeID string) error {
	if e.IgnoreMembers {
		return nil
	}

	var sets []memberset.Set
	err := e.Ask(ctx, http.MethodGet, endpoint.ListMemberSets.Path, nil, &sets)
	if holds := memberset.LastingHolds(sets, nodeID); len(holds) > 0 {
		return fmt.Errorf("%s: bring it back first, or use --force", printable.Line(holds[0].String()))
	}
	return err
}
