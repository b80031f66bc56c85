package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"skein/manager/api/volume"
	"skein/test/soak/chaos/rules"
)

const databaseURL = "http://shop.test:5432"

// insertRow writes a new row, and remembers it if the database acknowledges it.
func (r *rolloutRound) insertRow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	row := rules.Row{ID: r.newName("row"), Sent: time.Now()}
	if _, err := r.exchange(ctx, r.console, http.MethodPost, databaseURL+"/rows/"+row.ID); err != nil {
		return err
	}
	row.Acknowledged = time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rows = append(r.rows, row)
	return nil
}

// findMissingRows compares the database with the rows of all rounds so far, and reads what loss the cluster has stated.
func (r *rolloutRound) findMissingRows(ctx context.Context) error {
	var table []byte
	var standby volume.Standby
	err := eventually(ctx, patience, func() (err error) {
		table, err = r.exchange(ctx, r.console, http.MethodGet, databaseURL+"/rows")
		if err == nil {
			standby, err = r.inspectStandby(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}

	stored := map[string]bool{}
	for _, id := range strings.Fields(string(table)) {
		stored[id] = true
	}
	var kept []rules.Row
	for _, row := range r.rows {
		if stored[row.ID] {
			kept = append(kept, row)
		} else {
			r.seen.MissingRows = append(r.seen.MissingRows, row)
		}
	}
	r.rows = kept
	r.totals["rows kept"] = len(kept)
	r.totals["rows lost, with those that a failover stated"] += len(r.seen.MissingRows)
	r.note("the database has %d acknowledged rows, and lacks %d", len(kept), len(r.seen.MissingRows))

	if standby.FailedOver == "" || standby.FailedOver == r.lastFailover {
		return nil
	}
	r.lastFailover = standby.FailedOver
	r.totals["failovers"]++
	r.note("%s: %s", databaseVolume, standby.FailedOver)
	failover, err := parseFailover(standby.FailedOver)
	r.seen.Failovers = append(r.seen.Failovers, failover)
	return err
}

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]{8}(Z|[+-]\d\d:\d\d)`)

// parseFailover reads the two times of a failover's statement, which the API has only as a sentence. The earlier one is that of the copy.
func parseFailover(statement string) (rules.Failover, error) {
	stamps := timestamp.FindAllString(statement, -1)
	if len(stamps) != 2 {
		return rules.Failover{}, fmt.Errorf("the failover does not state its own time and that of its copy: %s", statement)
	}
	first, firstErr := time.Parse(time.RFC3339, stamps[0])
	second, secondErr := time.Parse(time.RFC3339, stamps[1])
	if first.After(second) {
		first, second = second, first
	}
	return rules.Failover{CopiedAt: first, At: second}, errors.Join(firstErr, secondErr)
}

func (r *rolloutRound) inspectStandby(ctx context.Context) (standby volume.Standby, err error) {
	output, err := r.query(ctx, "volume", "inspect", "--cluster", "--format", "{{json .Standby}}", databaseVolume)
	if err == nil {
		err = json.Unmarshal([]byte(output), &standby)
	}
	return standby, err
}

// checkDatabase returns an error unless the worker and the cron job have reached the database since a time, and it is ready to fail over.
func (r *rolloutRound) checkDatabase(ctx context.Context, since time.Time) error {
	for _, role := range []string{"worker", "cron"} {
		body, err := r.exchange(ctx, r.console, http.MethodGet, databaseURL+"/heartbeats/"+role)
		if err != nil {
			return fmt.Errorf("the database does not answer: %w", err)
		}
		var last time.Time
		if err := json.Unmarshal(body, &last); err != nil {
			return err
		}
		if last.Before(since) {
			return fmt.Errorf("the service %s has not reached the database", role)
		}
	}
	standby, err := r.inspectStandby(ctx)
	if err != nil {
		return err
	}
	if standby.Time.Before(since) || standby.Failover == 0 {
		return fmt.Errorf("the database has no fresh standby copy to fail over to: %+v", standby)
	}
	return r.insertRow(ctx)
}
