package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/volume"
)

// Plan returns what a failover, a move or the removal of a copy would do. Whether it may be done is for the part that does it to say.
func (h History) Plan(r volume.PlanRequest) volume.Plan {
	points := h.Of(r.Name)
	switch r.Action {
	case volume.FailOver:
		if standbys := points.ofKind(volume.StandbyPoint); len(standbys) > 0 {
			return h.planFailover(standbys[0])
		}
	case volume.Move:
		if live := points.ofKind(volume.LivePoint); len(live) > 0 {
			return volume.Plan{Action: volume.Move, Volumes: live[0].Names(), Point: &live[0], Room: max(0, live[0].Size())}
		}
	case volume.Remove:
		copies := points.where(func(p volume.Point) bool {
			isCopy := p.Kind == volume.LivePoint || p.Kind == volume.SparePoint
			return isCopy && p.Has(r.Name) && (p.Node == r.Node || p.NodeID == r.Node)
		})
		if len(copies) == 1 {
			return h.planRemoval(r.Name, copies[0])
		}
	}
	return volume.Plan{Action: r.Action, Volumes: []string{r.Name}}
}

func (h History) planFailover(standby volume.Point) volume.Plan {
	if h.allInOrder(standby.Names()) { // The last writes are sent first.
		return volume.Plan{Action: volume.FailOver, Volumes: standby.Names(), Point: &standby}
	}
	plan := h.newPlan(volume.FailOver, standby)
	plan.Loss = "what was written after " + standby.Time.UTC().Format(time.RFC3339)
	if standby.Loss > 0 {
		plan.Loss += fmt.Sprintf(", up to %v of writes,", volume.RoundLoss(standby.Loss))
	}
	plan.Loss += " is not in the standby copy"
	if standby.Risk != "" {
		plan.NeedsForce = true
		plan.Notes = append(plan.Notes, standby.Risk)
	}
	return plan
}

func (h History) planRemoval(name string, doomed volume.Point) volume.Plan {
	doomed.Members = slices.DeleteFunc(slices.Clone(doomed.Members), func(m volume.Member) bool { return m.Name != name })
	plan := volume.Plan{Action: volume.Remove, Volumes: []string{name}, Point: &doomed}
	if doomed.Kind == volume.SparePoint {
		plan.Loss = "the spare may have writes that no other copy has"
		return plan
	}
	if doomed.State == volume.New {
		return plan
	}
	plan.NeedsForce = doomed.State == volume.Away
	rest := h.Of(name).where(func(p volume.Point) bool { return p.Kind != volume.LivePoint && p.Missing == 0 && !diverged(p, doomed) })
	if len(rest) == 0 {
		plan.Loss = "no standby copy or backup has this data"
		plan.Diverged = h.Of(name).ofKind(volume.SparePoint)
		return plan
	}
	plan.Loss = "what was written after " + volume.ExactTime(rest[0].Time) + " is in no standby copy or backup"
	if standbys := rest.ofKind(volume.StandbyPoint); len(standbys) > 0 && doomed.State != volume.Ready {
		plan.Notes = append(plan.Notes, fmt.Sprintf("%s becomes a spare, so %s can no longer fail over", standbys[0], strings.Join(standbys[0].Names(), ", ")))
	} else {
		plan.Notes = append(plan.Notes, "the newest other point is "+rest[0].String())
	}
	return plan
}
