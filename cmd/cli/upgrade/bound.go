package upgrade

import (
	"fmt"

	"skein/manager/api"
)

// firstBoundedLevel is the level of 0.16.0, the first release that works only beside the release before it.
// The way from any older cluster leads through 0.15.0, which has no such bound.
const firstBoundedLevel = 14

// minLevel is the lowest level of a cluster or a node that the release works beside.
func (r *Release) minLevel() uint32 {
	if r.FeatureLevel < firstBoundedLevel {
		return 0
	}
	return r.FeatureLevel - 1
}

// predecessor names the release that has r's minLevel.
func (r *Release) predecessor() string {
	if r.minLevel() == api.MinLevel {
		return api.PreviousRelease
	}
	return "the minor release before " + r.Version
}

// RefuseSkip fails if the cluster is too old for the release. It need not look at single managers: one that is too old keeps the
// cluster's level down, or else it cannot start, and the release repairs it.
func (r *Release) RefuseSkip(levels Levels) error {
	if levels.Level >= r.minLevel() {
		return nil
	}

	cause := fmt.Sprintf("the cluster has feature level %d, and version %s needs %d", levels.Level, r.Version, r.minLevel())
	if levels.Level == 0 {
		cause = "the cluster runs the first release, which is too old for version " + r.Version
	}
	if levels.Known >= r.minLevel() {
		return fmt.Errorf(`%s: run "skein swarm upgrade --finish", and then this command again`, cause)
	}
	return fmt.Errorf(`%s: upgrade to %s first
1. Run "skein upgrade" with the directory or URL of %[2]s.
2. Run "skein swarm upgrade --finish".
3. Run this command again`, cause, r.predecessor())
}

// isTooOldFor reports whether the release's managers would hold a worker, or today's managers do.
func (n node) isTooOldFor(r *Release) bool {
	return n.held || n.isWorkerBelow(r.minLevel())
}

// isWorkerBelow is false for a node that has never said what it runs.
func (n node) isWorkerBelow(level uint32) bool {
	isKnown := n.level != 0 && n.Version != ""
	return !n.Manager && isKnown && n.level < level
}
