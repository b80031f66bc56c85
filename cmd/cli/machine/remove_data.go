package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/volumes"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// How "machine rm" takes the data and the tasks off a machine that works.

// reportLimit is how long a node may take to report a volume that has just moved, or on which a task has just started.
const reportLimit = 5 * time.Second

const outsideProject = "it is a path outside any project, which Skein does not copy"

// planData refuses a removal whose data cannot move, and names what will stay on the machine.
func (r *removal) planData(ctx context.Context, pl *plan) error {
	if r.host.nodeID == "" || !isReady(r.leaving) {
		return nil // It has left already, or handOver checks once it has started the daemon.
	}

	warnings, err := r.checkData(ctx)
	if err != nil {
		return fmt.Errorf("machine %s cannot be removed: %w\nThe apps run as before", nameOf(r.leaving), err)
	}
	for _, warning := range warnings {
		pl.describe("WARNING: %s", warning)
	}
	return nil
}

// checkData fails unless all data of the node can move, or may stay by --force. It changes nothing.
func (r *removal) checkData(ctx context.Context) (warnings []string, _ error) {
	listed, err := r.volumesOn(ctx, r.leaving)
	if err != nil {
		return nil, err
	}

	var refusals []error
	for _, v := range listed {
		if !holdsData(v, r.leaving.ID) {
			if original, _, isSpare := volume.ParseKeptName(v.Name); isSpare {
				warnings = append(warnings, fmt.Sprintf("%q, a spare of %q, stays on the machine's disk", v.Name, original))
			}
			continue
		}

		var obstacle string
		err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
			obstacle, err = r.obstacleTo(ctx, v)
			return err
		})
		if err != nil {
			return nil, err
		}

		problem := fmt.Sprintf("its data %q would stay behind: %s", v.Name, printable.Line(obstacle))
		switch {
		case obstacle == "":
		case !volumes.MayStayByForce(v):
			refusals = append(refusals, errors.New(problem))
		case r.force:
			warnings = append(warnings, problem)
		case volumes.IsOutsideProject(v):
			refusals = append(refusals, fmt.Errorf("%s. To go on without it, add --force. %s", problem, r.adviceOnOutsidePath(v)))
		default:
			refusals = append(refusals, fmt.Errorf("%s. To go on without it, add --force", problem))
		}
	}
	return warnings, errors.Join(refusals...)
}

// adviceOnOutsidePath names the ways to remove the machine without --force, which would override its other checks too.
func (r *removal) adviceOnOutsidePath(v volume.Volume) string {
	advice := "It counts even if nothing was written. "
	if volumes.HoldsTask(v) {
		advice += volume.AdviceToUnpin + ". "
	}
	return advice + printable.Line(volume.AdviceToForget(v.Name, nameOf(r.leaving), false))
}

// obstacleTo returns why a volume cannot move, "" if no reason is known.
func (r *removal) obstacleTo(ctx context.Context, v volume.Volume) (string, error) {
	if volumes.IsOutsideProject(v) {
		return outsideProject, nil
	}
	if _, err := r.volumeHeir(); err != nil {
		return err.Error(), nil
	}
	return r.cluster().moveObstacle(ctx, v.Name, r.leaving.ID)
}

// handOver drains the node only when no task would have to wait for it.
func (r *removal) handOver(ctx context.Context) error {
	h := r.host
	if err := h.act(ctx, "start its daemon", h.shell.start); err != nil {
		return err
	}
	if err := r.awaitNode(ctx, r.leaving.ID, time.Minute, trouble); err != nil {
		return h.failed("wait for its node", err)
	}

	r.say(nameOf(r.leaving), "moving its volumes and tasks")
	if err := r.moveBeforeDrain(ctx); err != nil {
		return fmt.Errorf("%w\n%s", h.failed("move its volumes", err), r.describeApps())
	}
	if err := r.drainAndMoveRest(ctx); err != nil {
		return r.undoDrain(ctx, h.failed("drain it", err))
	}
	return nil
}

func (r *removal) moveBeforeDrain(ctx context.Context) error {
	err := await(ctx, reportLimit, func(context.Context) error {
		_, err := r.checkData(ctx)
		return err
	})
	if err != nil {
		return err
	}

	// An election may interrupt it. Moving takes as long as it takes, so the attempts have no deadline.
	warn := func(text string) { r.warn("%s", text) }
	err = await(ctx, electionLimit, func(context.Context) error {
		return r.cluster().evacuate(ctx, r.leaving.ID, r.force, r.destinationOf, warn)
	})
	if err != nil {
		return err
	}

	isUnused := func(v volume.Volume) bool { return len(v.Copies[0].Users) == 0 }
	return r.moveIdle(ctx, isUnused)
}

// drainAndMoveRest also moves the volumes that tasks use without waiting for them, such as a global service's. Only the drain frees those.
func (r *removal) drainAndMoveRest(ctx context.Context) error {
	id := r.leaving.ID
	if err := await(ctx, electionLimit, func(context.Context) error { return r.cluster().drain(ctx, id) }); err != nil {
		return err
	}
	if err := r.awaitEmpty(ctx, id); err != nil {
		return err
	}

	// A cache stops being data when its task starts elsewhere, which may happen in the middle of its move.
	return await(ctx, electionLimit, func(context.Context) error {
		return r.moveIdle(ctx, func(volume.Volume) bool { return true })
	})
}

// moveIdle moves the selected data, which no task has mounted. Without --force it refuses to leave any behind.
func (r *removal) moveIdle(ctx context.Context, selected func(volume.Volume) bool) error {
	tried := slices.Clone(r.settled)
	for {
		// The list is read anew, because one volume may take others along.
		data, err := r.dataOn(ctx, r.leaving)
		if err != nil {
			return err
		}
		next := slices.IndexFunc(data, func(v volume.Volume) bool { return selected(v) && !slices.Contains(tried, v.Name) })
		if next < 0 {
			return nil
		}
		v := data[next]
		tried = append(tried, v.Name)

		err = r.moveToHeir(ctx, v)
		if err != nil && !r.force {
			return fmt.Errorf("its data %q would stay behind: %w. To go on without it, add --force", v.Name, err)
		}
		if err != nil {
			r.say(nameOf(r.leaving), "%s stays behind: %v", v.Name, err)
		}

		// The cluster learns that a spare has moved only from the node's next report.
		if _, _, isSpare := volume.ParseKeptName(v.Name); isSpare || err != nil {
			r.settled = append(r.settled, v.Name)
		}
	}
}

func (r *removal) moveToHeir(ctx context.Context, v volume.Volume) error {
	if volumes.IsOutsideProject(v) {
		return errors.New(outsideProject)
	}
	heir, err := r.volumeHeir()
	if err != nil {
		return err
	}

	if !slices.Contains(r.announced, v.Name) {
		r.announced = append(r.announced, v.Name)
		r.say(nameOf(r.leaving), "moving volume %s", v.Name)
	}
	return r.cluster().moveVolume(ctx, v.Name, r.leaving.ID, cmp.Or(r.destinationOf(v), heir.ID))
}

// volumeHeir returns the node for the volumes that no service has taken along: the command's manager, or else any that is not drained.
func (r *removal) volumeHeir() (swarm.Node, error) {
	manager, _ := r.node(r.via.nodeID)
	for _, n := range append([]swarm.Node{manager}, r.nodes...) {
		isDrained := n.Spec.Availability == swarm.NodeAvailabilityDrain
		if n.ID != r.leaving.ID && isReady(n) && !isDrained && !isJoining(n) {
			return n, nil
		}
	}
	return swarm.Node{}, errors.New(`all other nodes are drained or down: run "skein node update --availability active NODE"`)
}

// undoDrain gives the node its former availability, and adds the state of the apps to the cause.
func (r *removal) undoDrain(ctx context.Context, cause error) error {
	err := r.confirmLock(ctx)
	if err == nil {
		err = r.updateNode(ctx, r.leaving.ID, func(s *swarm.NodeSpec) { s.Availability = r.leaving.Spec.Availability })
	}
	if err != nil {
		return fmt.Errorf("%w\nThe machine may still be drained (%v). %s", cause, err, r.adviceWhileDrained())
	}
	return fmt.Errorf("%w\n%s", cause, r.describeApps())
}

// describeApps is for a removal that has failed, and has left the node's availability as it found it.
func (r *removal) describeApps() string {
	if availability := r.leaving.Spec.Availability; availability != swarm.NodeAvailabilityActive {
		return fmt.Sprintf("The machine stays in the cluster, with the availability %q as before. %s", availability, r.adviceWhileDrained())
	}
	return "The machine stays in the cluster, and takes tasks. Apps that have moved stay on their new nodes, and the others run where they did"
}

func (r *removal) adviceWhileDrained() string {
	return fmt.Sprintf(`Tasks that need its data do not start until you run "skein node update --availability active %s"`, shellquote.Word(nameOf(r.leaving)))
}

// checkNoDataLeft fails if the node has data that was neither moved nor given up.
func (r *removal) checkNoDataLeft(ctx context.Context) error {
	data, err := r.dataOn(ctx, r.leaving)
	if err != nil {
		return err
	}
	for _, v := range data {
		if !slices.Contains(r.settled, v.Name) && !isSpareThatStays(v) {
			return fmt.Errorf("it has the data %q, which was not moved", v.Name)
		}
	}
	return nil
}

// isSpareThatStays reports whether a volume is a spare that the plan has left on the machine's disk. Its state does not tell: once the
// node has left, it is listed as away.
func isSpareThatStays(v volume.Volume) bool {
	_, _, isKept := volume.ParseKeptName(v.Name)
	isUsed := slices.ContainsFunc(v.Copies, func(c volume.Copy) bool { return len(c.Users) > 0 })
	return isKept && !isUsed && (v.Kind == volume.Bind || v.SpareOf != "")
}
