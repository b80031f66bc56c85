package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"skein/cmd/dev"
	"skein/test/soak/chaos/rules"
)

// In these mistakes a person gives up the volume of a dead node, when its standby copy is all that is left of the newest rows.

func removeDeadVolume(ctx context.Context, r *rolloutRound) error {
	host := r.hostname(r.victim)
	if err := r.giveUpVolume(ctx, "volume", "rm", "--force", "--node", host, databaseVolume); err != nil {
		return err
	}
	// The copy was only forgotten. It returns with its node, which can take no standby copy until it is deleted.
	return eventually(ctx, patience, func() error { return r.removeCopy(ctx, r.victim) })
}

// removeCopy deletes a node's copy of the database, and first the containers of ended tasks, which would keep it in use.
func (r *rolloutRound) removeCopy(ctx context.Context, node *dev.Node) error {
	socket := "unix://" + node.Socket
	containers, err := r.query(ctx, "--host", socket, "ps", "-aq", "--filter", "volume="+databaseVolume)
	if err != nil {
		return err
	}
	var commands [][]string
	for id := range strings.FieldsSeq(containers) {
		commands = append(commands, []string{"--host", socket, "rm", id})
	}
	commands = append(commands, []string{"volume", "rm", "--node", r.hostname(node), databaseVolume})
	for _, command := range commands {
		if output, exitCode := r.skein(ctx, command...); exitCode != 0 {
			return fmt.Errorf("the copy on %s was not removed: %s", node.Name, output)
		}
	}
	return nil
}

func resetDeadVolume(ctx context.Context, r *rolloutRound) error {
	return r.giveUpVolume(ctx, "volume", "reset", databaseVolume)
}

// giveUpVolume runs a command while the database's node is dead. Only rows that the standby copy did not have may be lost.
func (r *rolloutRound) giveUpVolume(ctx context.Context, command ...string) error {
	if err := eventually(ctx, patience, func() error { return r.removeLeftCopies(ctx) }); err != nil {
		return err
	}
	// This row tells the real data from an empty database.
	marker := r.newName("marker")
	err := eventually(ctx, patience, func() error {
		_, err := r.exchange(ctx, r.console, http.MethodPost, databaseURL+"/rows/"+marker)
		return err
	})
	if err != nil {
		return err
	}
	marked := time.Now()
	copiedAt, err := r.awaitStandbyAfter(ctx, marked)
	if err != nil {
		return err
	}
	if err := r.powerOffVictim(); err != nil {
		return err
	}
	err = r.giveUpAndRecover(ctx, command, marker, marked)
	r.record(func(seen *rules.Round) {
		seen.Failovers = append(seen.Failovers, rules.Failover{CopiedAt: copiedAt, At: time.Now()})
	})
	return errors.Join(err, r.startVictim(ctx))
}

// giveUpAndRecover returns once the database runs on the rows of its standby copy. On a slow machine the automatic failover may get there
// before the command does.
func (r *rolloutRound) giveUpAndRecover(ctx context.Context, command []string, marker string, marked time.Time) error {
	var spare string
	givenUp := false
	err := eventually(ctx, patience, func() (err error) {
		if !givenUp {
			if err := r.checkVictimDown(ctx); err != nil {
				return err
			}
			_, exitCode := r.skein(ctx, command...)
			givenUp = exitCode == 0
		}
		spare, _, err = r.findSpareSince(ctx, marked)
		if err != nil && r.checkRow(ctx, marker) == nil {
			r.note("the database has failed over before its volume was given up")
			return nil
		}
		return err
	})
	if err != nil || spare == "" {
		return err
	}
	if err := r.restoreSpare(ctx, spare); err != nil {
		return err
	}
	return eventually(ctx, patience, func() error { return r.checkRow(ctx, marker) })
}

// removeLeftCopies removes the spares that earlier rounds have left under the volume's own name. There are only two workers, and a node
// with such a spare takes neither an empty volume nor a restored one.
func (r *rolloutRound) removeLeftCopies(ctx context.Context) error {
	const nodesWithSpares = `{{range .Copies}}{{if eq .State "spare"}}{{.Node}} {{end}}{{end}}`
	hosts, err := r.query(ctx, "volume", "inspect", "--cluster", "--format", nodesWithSpares, databaseVolume)
	if err != nil {
		return err
	}
	for host := range strings.FieldsSeq(hosts) {
		if err := r.removeCopy(ctx, r.byHost(host)); err != nil {
			return err
		}
	}
	return nil
}

func (r *rolloutRound) checkVictimDown(ctx context.Context) error {
	state, err := r.query(ctx, "node", "inspect", "--format", "{{.Status.State}}", r.hostname(r.victim))
	if err == nil && strings.TrimSpace(state) != "down" {
		return fmt.Errorf("%s is not marked down", r.victim.Name)
	}
	return err
}

func (r *rolloutRound) checkRow(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	table, err := r.exchange(ctx, r.console, http.MethodGet, databaseURL+"/rows")
	if err == nil && !slices.Contains(strings.Fields(string(table)), id) {
		return fmt.Errorf("the database lacks the row %s", id)
	}
	return err
}
