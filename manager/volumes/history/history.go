// Package history plans what replaces or removes recovery points: restores, failovers, moves, removals and retention. It says what would be
// lost and how much room is needed, and names the points that may be better. All its functions are pure.
//
// Time orders only the points of one identity. Spares and points of another identity have diverged, so they are named and never ranked.
package history

import (
	"slices"
	"strings"

	"skein/manager/api/volume"
)

// History is recovery points of any volumes, in any order.
type History []volume.Point

// Of returns the points that have any of some volumes, the newest first. Those whose moment is not known come last.
func (h History) Of(names ...string) History {
	points := h.where(func(p volume.Point) bool { return p.Has(names...) || isSpareOf(p, names) })
	slices.SortStableFunc(points, func(a, b volume.Point) int { return b.Time.Compare(a.Time) })
	return points
}

func isSpareOf(p volume.Point, names []string) bool {
	if p.Kind != volume.SparePoint {
		return false
	}
	original, _, _ := volume.ParseKeptName(p.Members[0].Name)
	return slices.Contains(names, original)
}

func (h History) where(keep func(volume.Point) bool) History {
	return slices.DeleteFunc(slices.Clone(h), func(p volume.Point) bool { return !keep(p) })
}

func (h History) ofKind(kind volume.PointKind) History {
	return h.where(func(p volume.Point) bool { return p.Kind == kind })
}

// lineOf is the same for the backups that follow each other. Backups from before identities are told apart by their node.
func lineOf(p volume.Point) string {
	parts := []string{string(p.Kind), p.Target}
	for _, m := range p.Members {
		switch {
		case isIncidental(m, p):
		case m.Identity == "":
			parts = append(parts, m.Name, p.Node)
		default:
			parts = append(parts, m.Name, m.Identity)
		}
	}
	return strings.Join(parts, " ")
}

// isIncidental reports whether a member says nothing about which data a point has. Anonymous volumes come and go with replicas and images,
// so they count only where there are no others.
func isIncidental(m volume.Member, p volume.Point) bool {
	return volume.IsUnnamedName(m.Name) && slices.ContainsFunc(p.Members, func(other volume.Member) bool { return !volume.IsUnnamedName(other.Name) })
}

// diverged reports whether two points are known to have different data under the name of a volume.
func diverged(a, b volume.Point) bool {
	if a.Kind == volume.SparePoint || b.Kind == volume.SparePoint {
		return true
	}
	for _, inA := range a.Members {
		for _, inB := range b.Members {
			known := inA.Identity != "" && inB.Identity != ""
			if inA.Name == inB.Name && known && inA.Identity != inB.Identity && !(isIncidental(inA, a) && isIncidental(inB, b)) {
				return true
			}
		}
	}
	return false
}

func samePoint(a, b volume.Point) bool {
	return a.Kind == b.Kind && a.Time.Equal(b.Time) && a.Node == b.Node && a.Target == b.Target && slices.Equal(a.Members, b.Members)
}

// newPlan returns a plan that goes to a point, with the other points that a person should know of. Of backups that follow each other it
// names the newest.
func (h History) newPlan(action volume.Action, to volume.Point) volume.Plan {
	plan := volume.Plan{Action: action, Volumes: to.Names(), Point: &to}
	named := map[string]bool{}
	for _, other := range h.Of(to.Names()...) {
		if other.Kind == volume.LivePoint || other.Missing > 0 || samePoint(other, to) {
			continue
		}
		if other.IsBackup() && named[lineOf(other)] {
			continue
		}
		named[lineOf(other)] = true
		// A spare knows its moment only if it was a standby copy. It is not ranked, but a person must hear that it is later.
		isLaterSpare := other.Kind == volume.SparePoint && other.Time.After(to.Time)
		if diverged(other, to) && !isLaterSpare {
			plan.Diverged = append(plan.Diverged, other)
		} else if other.Time.After(to.Time) {
			plan.Newer = append(plan.Newer, other)
		}
	}
	return plan
}
