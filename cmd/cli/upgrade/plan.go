package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/mod/semver"

	"skein/manager/api/memberset"
	"skein/manager/api/printable"
)

// selection is --node and --skip, with names or IDs, and --force.
type selection struct {
	only, skip []string
	force      bool
	// forwardOnly is set if the user has named no release. A laptop that is behind must not take the cluster back.
	forwardOnly bool
}

func (n node) in(names []string) bool {
	return slices.Contains(names, n.Name) || slices.Contains(names, n.ID)
}

// plan returns the nodes that are left to do, in order, or why it is not safe to go on.
func plan(s state, r *Release, sel selection) ([]node, error) {
	for _, name := range slices.Concat(sel.only, sel.skip) {
		if !slices.ContainsFunc(s.nodes, func(n node) bool { return n.in([]string{name}) }) {
			return nil, fmt.Errorf("there is no node %q: see \"skein node ls\"", name)
		}
	}
	var steps []node
	for _, n := range s.nodes {
		switch {
		case n.in(sel.skip), len(sel.only) > 0 && !n.in(sel.only):
			continue
		case n.Problem != "" && !n.in(sel.only):
			return nil, fmt.Errorf("node %s is %s: mend it, leave it out with --skip %[3]s, or install on it alone with --node %[3]s", n.Name, n.Problem, n.ID)
		case n.Problem == "" && n.Version == r.Version: // of a node that is down, only the version that last ran is known
			continue
		case sel.forwardOnly && semver.Compare("v"+n.Version, "v"+r.Version) > 0:
			return nil, fmt.Errorf("node %s runs version %s, and this computer has the older %s: install the newer release here, or name a release to go back to", n.Name, n.Version, r.Version)
		case n.Manager && r.FeatureLevel < s.level:
			return nil, fmt.Errorf("the cluster uses feature level %d, which version %s does not know: its managers would not start; only a backup from before the upgrade leads back", s.level, r.Version)
		}
		if _, err := r.file(n.Arch, "binary"); err != nil {
			return nil, fmt.Errorf("node %s: %w", n.Name, err)
		}
		steps = append(steps, n)
	}
	slices.SortFunc(steps, func(a, b node) int {
		return cmp.Or(cmp.Compare(a.rank(r), b.rank(r)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	if len(steps) > 0 && steps[0].Manager && steps[0].Problem == "" {
		// One or two managers never have one to spare; warnings says so.
		if all, healthy := s.managers(); healthy < all && healthy-1 <= all/2 {
			return nil, fmt.Errorf("only %d of %d managers are healthy: a restart of %s would lose the quorum; mend or remove the others first", healthy, all, steps[0].Name)
		}
	}
	if len(steps) > 0 && !sel.force {
		// Containers outlive the restart of their daemon, but not every upgrade that fails.
		if holds := memberset.LastingHolds(s.sets, steps[0].ID); len(holds) > 0 {
			return nil, fmt.Errorf("%s, and node %s runs another: bring it back first, or use --force", printable.Line(holds[0].Cause()), steps[0].Name)
		}
	}
	return steps, nil
}

// rank puts the leader after the other managers, so that it changes once. Managers are first on the way back too: the first one of the former
// version keeps the feature level from rising. Only workers that are too old come before them, while the managers still serve those.
func (n node) rank(r *Release) int {
	switch {
	case n.Problem != "":
		return 0
	case n.isTooOldFor(r):
		return 1
	case n.Leader:
		return 3
	case n.Manager:
		return 2
	}
	return 4
}

func (s state) managers() (all, healthy int) {
	for _, n := range s.nodes {
		if n.Manager {
			all++
			if n.Problem == "" {
				healthy++
			}
		}
	}
	return all, healthy
}

// warnings are what a person should know before the steps are taken.
func warnings(s state, r *Release, steps []node) (out []string) {
	if !slices.ContainsFunc(steps, func(n node) bool { return n.Manager }) {
		return nil
	}
	if all, _ := s.managers(); all < 3 {
		out = append(out, "With fewer than three managers the cluster takes no changes while one restarts.")
	}
	for _, n := range s.nodes {
		if n.isWorkerBelow(r.minLevel()) && !slices.Contains(steps, n) {
			out = append(out, fmt.Sprintf("Node %s is too old for version %s, and is left out: it gets no new tasks until you upgrade it.", n.Name, r.Version))
		}
	}
	if s.autolock {
		out = append(out, "The cluster has autolock: run \"skein swarm unlock\" on each manager after its restart, within --timeout.")
	}
	if r.FeatureLevel > s.level {
		out = append(out, fmt.Sprintf("The cluster goes to feature level %d a day after its last manager has this version. Until then you can go back.", r.FeatureLevel))
	}
	return out
}

// recovered returns nil if a node runs the version, and neither nodes nor services are worse off than before its restart.
func recovered(before, now state, id, version string) error {
	required := map[string]bool{}
	for _, n := range before.nodes {
		required[n.ID] = n.Problem == "" || n.ID == id
	}
	runs := "unknown"
	for _, n := range now.nodes {
		if required[n.ID] && n.Problem != "" {
			return fmt.Errorf("node %s is %s", n.Name, n.Problem)
		}
		if n.ID == id {
			runs = n.Version
		}
	}
	if runs != version {
		return fmt.Errorf("its version is %s, not %s", runs, version)
	}
	for _, name := range slices.Sorted(maps.Keys(now.services)) {
		v := now.services[name]
		if want := min(before.services[name].RunningTasks, v.DesiredTasks); v.RunningTasks < want {
			return fmt.Errorf("service %s runs %d of %d tasks", name, v.RunningTasks, want)
		}
	}
	return nil
}
