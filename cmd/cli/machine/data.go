package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// holdsData reports whether a node has a copy of the volume that would be missed.
func holdsData(v volume.Volume, nodeID string) bool {
	if v.Kind == volume.Cluster {
		return false
	}
	// What a restore has put aside is the way to undo it, so it leaves the machine with the volumes in use.
	_, _, isKept := volume.ParseKeptName(v.Name)
	isUndo := isKept && v.SpareOf == "" && v.Kind != volume.Bind
	return slices.ContainsFunc(v.Copies, func(c volume.Copy) bool {
		used := !c.Empty || len(c.Users) > 0
		dispensable := c.State == volume.New || c.State == volume.Spare && !isUndo || c.State == volume.StandingBy
		return c.NodeID == nodeID && used && !dispensable && !c.Unwritten
	})
}

// dataOn returns the volumes and binds whose current data is on a node.
func (p *planner) dataOn(ctx context.Context, n swarm.Node) ([]volume.Volume, error) {
	all, err := p.volumesOn(ctx, n)
	return slices.DeleteFunc(all, func(v volume.Volume) bool { return !holdsData(v, n.ID) }), err
}

// volumesOn returns all that has a copy on a node, with only that copy.
func (p *planner) volumesOn(ctx context.Context, n swarm.Node) ([]volume.Volume, error) {
	var all []volume.Volume
	err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
		// Another cluster would answer that the node has no data.
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		all, err = p.cluster().volumes(ctx, n.ID)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the volumes of node %s: %w", nameOf(n), err)
	}
	return all, nil
}

// describeLoss names data of a dead machine, and the way to get it back.
func describeLoss(v volume.Volume, machine string) string {
	original, _, isSpare := volume.ParseKeptName(v.Name)
	switch {
	case isSpare:
		// A spare has no backups, so there is no command to advise.
		return fmt.Sprintf("%s, a spare of volume %s, was only on %s", v.Name, original, machine)
	case v.Kind != volume.Named && !v.Folder:
		return fmt.Sprintf("the data in %s was only on %s", v.Name, machine)
	case v.Standby != nil && v.Standby.Node != "":
		return fmt.Sprintf(`the latest writes to volume %s were only on %s. To switch to its standby copy, run "skein volume failover %s"`, v.Name, machine, shellquote.Word(v.Name))
	}
	return fmt.Sprintf(`volume %s was only on %s. Tasks that need it wait for "skein backup restore %s"`, v.Name, machine, shellquote.Word(v.Name))
}

// historyLimit keeps a silent backup target from holding up a refusal.
const historyLimit = 30 * time.Second

// describeOtherCopies returns lines that say from where the data of a dead machine can be brought back.
func (p *planner) describeOtherCopies(ctx context.Context, data []volume.Volume) string {
	ctx, cancel := context.WithTimeout(ctx, historyLimit)
	defer cancel()

	var lines strings.Builder
	for _, v := range data {
		history, err := p.cluster().volumeHistory(ctx, v.Name)
		if err != nil {
			history.Gaps = []string{err.Error()}
		}
		for _, way := range p.waysBack(v, history) {
			fmt.Fprintf(&lines, "  %s\n", printable.Line(v.Name+" "+way))
		}
	}
	return lines.String()
}

// waysBack names the standby copy and the newest backup of a volume, each with the command that works once its node is removed.
func (p *planner) waysBack(v volume.Volume, history volume.History) (ways []string) {
	name := shellquote.Word(v.Name)
	if v.Standby != nil && v.Standby.Node != "" {
		way := fmt.Sprintf("has the standby copy of %s on node %s", v.Standby.Time.UTC().Format(time.RFC3339), v.Standby.Node)
		if holder, _ := p.node(v.Standby.NodeID); isReady(holder) {
			way += fmt.Sprintf(`: after the removal, run "skein volume failover --force %s"`, name)
		} else {
			way += ", which is down too"
		}
		ways = append(ways, way)
	}

	newest := slices.IndexFunc(history.Points, func(point volume.Point) bool {
		return point.IsBackup() && point.Missing == 0 && point.Cluster == ""
	})
	switch {
	case newest >= 0:
		return append(ways, fmt.Sprintf(`has %s: to go back to that, run "skein backup restore %s"`, history.Points[newest], name))
	case len(history.Gaps) > 0:
		return append(ways, "may have backups that cannot be listed: "+strings.Join(history.Gaps, "; "))
	}
	return append(ways, "has no backup")
}

// targetsOn returns the directory backup targets that a node belongs to.
func (p *planner) targetsOn(ctx context.Context, n swarm.Node) ([]backup.Target, error) {
	var all []backup.Target
	err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
		// Another cluster would answer with its own targets.
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		all, err = p.cluster().backupTargets(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the backup targets: %w", err)
	}
	return slices.DeleteFunc(all, func(t backup.Target) bool { return !slices.Contains(t.Nodes, nameOf(n)) }), nil
}

func (p *planner) isOnlyNodeOf(t backup.Target, n swarm.Node) bool {
	hasOther := slices.ContainsFunc(p.nodes, func(other swarm.Node) bool {
		return nameOf(other) != nameOf(n) && slices.Contains(t.Nodes, nameOf(other))
	})
	return slices.Contains(t.Nodes, nameOf(n)) && !hasOther
}

// describeTargetLoss names backups that leave the cluster with a machine.
func (p *planner) describeTargetLoss(t backup.Target, n swarm.Node) string {
	machine := nameOf(n)
	if !p.isOnlyNodeOf(t, n) {
		return fmt.Sprintf(`some backups of target %s may be only on %s, in %s. Afterwards, set the target again with "skein backup target set --node NODE", and run "skein backup run --all"`, t.Name, machine, t.URL)
	}
	return fmt.Sprintf(`the backups of target %s were only on %s, in %s. No backup goes there until you set it again with "skein backup target set --node NODE"`, t.Name, machine, t.URL)
}
