package upgrade

import (
	"fmt"
	"strings"

	"skein/manager/api"
)

const (
	// lastUnboundedLevel is the level of 0.15.0, the last release that any older cluster can go straight to.
	lastUnboundedLevel = 13
	// minorAheadOfLevel turns a level into its release, from that one on: level 14 is that of 0.16.0.
	minorAheadOfLevel = 2

	finishCommand = `"skein swarm upgrade --finish"`
)

// minLevel is the lowest level of a cluster or a node that the release works beside.
func (r *Release) minLevel() uint32 {
	if r.FeatureLevel <= lastUnboundedLevel {
		return 0
	}
	return r.FeatureLevel - 1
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
		return fmt.Errorf("%s: run %s, and then this command again", cause, finishCommand)
	}
	return fmt.Errorf("%s: %s", cause, r.wayFrom(levels))
}

// wayFrom names the releases that lie between a cluster's managers and r, and numbers the steps through them.
func (r *Release) wayFrom(levels Levels) string {
	var releases, steps []string

	// The next release would refuse a cluster whose last upgrade is not finished.
	if levels.Known >= lastUnboundedLevel && levels.Level < levels.Known {
		steps = append(steps, "Run "+finishCommand)
	}
	for level := max(levels.Known+1, lastUnboundedLevel); level <= r.minLevel(); level++ {
		releases = append(releases, releaseOfLevel(level))
		steps = append(steps, installStep(level), "Run "+finishCommand)
	}

	way := "upgrade to " + strings.Join(releases, " and then to ") + " first\n"
	for i, step := range steps {
		way += fmt.Sprintf("%d. %s.\n", i+1, step)
	}
	return way + fmt.Sprintf("%d. Run this command again", len(steps)+1)
}

func installStep(level uint32) string {
	// This client installs no release before the previous one.
	if level < api.MinLevel {
		return fmt.Sprintf(`With the skein client of %s, run "skein upgrade" with that release's directory or URL`, releaseOfLevel(level))
	}
	return `Run "skein upgrade" with the directory or URL of ` + releaseOfLevel(level)
}

func releaseOfLevel(level uint32) string {
	if level > api.FeatureLevel {
		return fmt.Sprint("the release of feature level ", level)
	}
	return fmt.Sprintf("0.%d.0", level+minorAheadOfLevel)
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
