package upgrade

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/runtime/backoff"
)

// Cluster is what an upgrade needs of the planner.
type Cluster interface {
	// Read gives up in time if no manager answers.
	Read(ctx context.Context) (Snapshot, error)
	// Target returns a machine that has proved to be the node. With sshCommand it logs in by that, at the node's address.
	Target(ctx context.Context, nodeID, sshCommand string) (Target, error)
	// BeforeRestart fails if another command has come between, and has the node keep its tasks while its daemon is away.
	BeforeRestart(ctx context.Context, nodeID string) error
}

// Upgrade is what the user has asked for.
type Upgrade struct {
	Release          *Release
	Timeout, Monitor time.Duration
	PlanOnly         bool
	// List is the format of the plan.
	List     *output.Options
	Out, Err io.Writer

	selection
	ssh, exec string
}

// Plan prints the nodes that are left to do, and returns their IDs. Unless only the plan is asked for,
// it also makes sure that each has a login and a file.
func (u *Upgrade) Plan(ctx context.Context, cluster Cluster) (nodeIDs []string, _ error) {
	s, err := u.readSettled(ctx, cluster)
	if err != nil {
		return nil, err
	}
	steps, err := plan(s, u.Release, u.selection)
	if err != nil {
		return nil, err
	}
	if len(steps) == 0 && u.List.IsTable() {
		fmt.Fprintf(u.Out, "Nothing to install: the nodes run version %s.\n", u.Release.Version)
		return nil, nil
	}
	table := output.Table[node]{
		Header: []string{"NAME", "ROLE", "ADDRESS", "ARCH", "FROM", "TO"},
		Row: func(n node) []string {
			return []string{n.Name, n.role(), n.Address, n.Arch, n.Version, u.Release.Version}
		},
	}
	if err := table.Print(u.Out, u.List, steps); err != nil {
		return nil, err
	}
	for _, warning := range warnings(s, u.Release, steps) {
		fmt.Fprintln(u.Err, warning)
	}
	for _, n := range steps {
		nodeIDs = append(nodeIDs, n.ID)
		if u.PlanOnly {
			continue
		}
		if _, _, err := u.prepare(ctx, cluster, n); err != nil {
			return nil, fmt.Errorf("node %s: %w", n.Name, err)
		}
	}
	return nodeIDs, nil
}

// settleLimit is how long a daemon may still be restarting for a run that was interrupted.
const settleLimit = 20 * time.Second

// readSettled gives the cluster a little time to become healthy, unless the user has chosen the nodes.
func (u *Upgrade) readSettled(ctx context.Context, cluster Cluster) (state, error) {
	inTheWay := func(n node) bool { return n.Problem != "" && len(u.only) == 0 && !n.in(u.skip) }
	for end := time.Now().Add(settleLimit); ; {
		s, err := readState(ctx, cluster)
		settled := err == nil && !slices.ContainsFunc(s.nodes, inTheWay)
		if settled || u.PlanOnly || time.Now().After(end) {
			return s, err
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return s, err
		}
	}
}

// Run installs the release on one node after the other.
func (u *Upgrade) Run(ctx context.Context, cluster Cluster) error {
	r := rollout{
		release:   u.Release,
		selection: u.selection,
		timeout:   u.Timeout,
		monitor:   u.Monitor,
		read:      func() (state, error) { return readState(ctx, cluster) },
		install:   func(ctx context.Context, n node) error { return u.install(ctx, cluster, n) },
		out:       u.Out,
	}
	s, err := r.run(ctx)
	if err == nil && !s.risesAt.IsZero() {
		fmt.Fprintf(u.Out, "The way back closes %s, and new features wait for that. To have them now: skein swarm upgrade --finish\n", printable.Time(s.risesAt))
	}
	return err
}
