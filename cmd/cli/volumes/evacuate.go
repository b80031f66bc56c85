package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// Evacuation moves all data that holds a task off a node, so that a drain leaves no task waiting, and then the files of each lone Redis.
// It serves "node update --move-volumes" and "machine rm".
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
	// Warn, if set, is told of a cache that stays behind, in the place of Err.
	Warn     func(text string)
	Out, Err io.Writer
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

	needed := slices.DeleteFunc(slices.Clone(all), func(v volume.Volume) bool { return !HoldsTask(v) || IsOutsideProject(v) })
	moved, err := e.moveNeeded(ctx, needed)
	if err != nil {
		return err
	}

	for _, v := range all {
		if v.Copies[0].MovesAlong && !slices.Contains(moved, v.Name) {
			moved = append(moved, e.moveCache(ctx, v)...)
		}
	}
	return ctx.Err()
}

// moveNeeded returns the volumes that have moved, with those that they have taken along.
func (e Evacuation) moveNeeded(ctx context.Context, needed []volume.Volume) (moved []string, _ error) {
	if len(needed) == 0 {
		return nil, nil
	}

	if err := e.checkMembers(ctx, needed[0].Copies[0].NodeID); err != nil {
		return nil, err
	}
	plans, err := e.planAll(ctx, needed)
	if err != nil {
		return nil, err
	}

	for _, v := range needed {
		if slices.Contains(moved, v.Name) {
			continue // Another volume of its tasks has taken it along.
		}
		printPlan(e.Err, plans[v.Name])

		names, err := e.move(ctx, v)
		switch {
		case err == nil:
			moved = append(moved, names...)
		case e.mayStay(v):
			fmt.Fprintln(e.Err, "WARNING:", printable.Line(err.Error()))
		default:
			return nil, err
		}
	}
	return moved, nil
}

// moveCache only warns of a failure. No task waits for a cache, so it must not keep a node from being drained.
func (e Evacuation) moveCache(ctx context.Context, v volume.Volume) (moved []string) {
	moved, err := e.move(ctx, v)
	if err == nil || ctx.Err() != nil {
		return moved
	}

	text := printable.Line(fmt.Sprintf("%s loses its keys if it starts on another node: %v", strings.Join(v.Copies[0].Users, ", "), err))
	if e.Warn != nil {
		e.Warn(text)
	} else {
		fmt.Fprintln(e.Err, "WARNING:", text)
	}
	return nil
}

// move stops the tasks of a volume before it sends the last changes, so what they save on their way out moves too.
func (e Evacuation) move(ctx context.Context, v volume.Volume) (moved []string, _ error) {
	request := volume.Request{Name: v.Name}
	if e.Destination != nil {
		request.Node = e.Destination(v)
	}

	var handover volume.Handover
	if err := e.Ask(ctx, http.MethodPost, endpoint.MoveRunningVolume.Path, request, &handover); err != nil {
		return nil, err
	}
	printHandover(e.Out, handover)
	return handover.Volumes, nil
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
