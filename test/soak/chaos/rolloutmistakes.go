package chaos

import (
	"context"
	"fmt"
	"strings"
	"time"

	"skein/manager/api/volume"
	"skein/test/soak/chaos/rules"
)

func forceHealthyFailover(ctx context.Context, r *rolloutRound) error {
	r.record(func(seen *rules.Round) { seen.Emptied[r.victim.Name] = true })
	output, err := r.insist(ctx, "volume", "failover", "--force", databaseVolume)
	if err == nil && !strings.Contains(output, "Nothing is lost") {
		return fmt.Errorf("the last writes of a healthy node were not sent: %s", output)
	}
	return err
}

// restoreOlderData may lose only the rows from after the moment that the spare's name states.
func restoreOlderData(ctx context.Context, r *rolloutRound) error {
	older := r.newName("older") + ".tar.zst"
	r.record(func(seen *rules.Round) { seen.Emptied[r.victim.Name] = true })
	if _, err := r.insist(ctx, "volume", "backup", databaseVolume, older); err != nil {
		return err
	}
	saved := time.Now()
	_, err := r.awaitStandbyAfter(ctx, saved)
	if err != nil {
		return err
	}
	if _, err := r.insist(ctx, "volume", "restore", "--replace", databaseVolume, older); err != nil {
		return err
	}

	var spare string
	var copiedAt time.Time
	err = eventually(ctx, patience, func() (err error) {
		spare, copiedAt, err = r.findSpareSince(ctx, saved)
		return err
	})
	if err != nil {
		return err
	}
	if err := r.restoreSpare(ctx, spare); err != nil {
		return err
	}
	// The task on the older data is told to stop by now, but takes rows until it has.
	err = eventually(ctx, patience, func() error {
		standby, err := r.inspectStandby(ctx)
		if err == nil && standby.Failover == 0 {
			return fmt.Errorf("the restored data has no standby copy: %+v", standby)
		}
		return err
	})
	r.record(func(seen *rules.Round) {
		seen.Failovers = append(seen.Failovers, rules.Failover{CopiedAt: copiedAt, At: time.Now()})
	})
	return err
}

func restoreBackup(ctx context.Context, r *rolloutRound) error {
	r.record(func(seen *rules.Round) { seen.Emptied[r.victim.Name] = true })
	if _, err := r.insist(ctx, "backup", "run", databaseVolume); err != nil {
		return err
	}
	began := time.Now()
	// With --at, a repeated command takes the same backup.
	output, err := r.insist(ctx, "backup", "restore", "--at", began.UTC().Format(time.RFC3339Nano), databaseVolume)
	if err != nil {
		return err
	}
	savedAt, err := time.Parse(time.RFC3339, timestamp.FindString(output))
	if err != nil {
		return fmt.Errorf("the restore does not state the time of its backup: %s", output)
	}
	// The task on the former data is told to stop by now, but takes rows until it has.
	former := r.settled[databaseService].Tasks[0].ID
	err = eventually(ctx, patience, func() error {
		state, err := r.query(ctx, "inspect", "--type", "task", "--format", "{{.Status.State}}", former)
		if strings.TrimSpace(state) == "running" {
			return fmt.Errorf("task %s still runs on the former data", former)
		}
		return err
	})
	r.record(func(seen *rules.Round) {
		seen.Failovers = append(seen.Failovers, rules.Failover{CopiedAt: savedAt, At: time.Now()})
	})
	return err
}

// awaitStandbyAfter waits for a standby copy that is newer than a time, also when the name of a spare rounds its moment down to seconds.
func (r *rolloutRound) awaitStandbyAfter(ctx context.Context, since time.Time) (copiedAt time.Time, err error) {
	err = eventually(ctx, patience, func() error {
		standby, err := r.inspectStandby(ctx)
		copiedAt = standby.Time
		if err == nil && !copiedAt.After(since.Add(time.Second)) {
			return fmt.Errorf("the standby copy is no newer than %s: %+v", since.Format(time.TimeOnly), standby)
		}
		return err
	})
	return copiedAt, err
}

// restoreSpare makes a spare volume the data of the database.
func (r *rolloutRound) restoreSpare(ctx context.Context, spare string) error {
	archive := r.newName("spare") + ".tar.zst"
	if _, err := r.insist(ctx, "volume", "backup", spare, archive); err != nil {
		return err
	}
	_, err := r.insist(ctx, "volume", "restore", "--replace", databaseVolume, archive)
	return err
}

// findSpareSince returns a former standby copy of the database that is newer than a time.
func (r *rolloutRound) findSpareSince(ctx context.Context, since time.Time) (name string, copiedAt time.Time, _ error) {
	names, err := r.query(ctx, "volume", "ls", "--cluster", "-q")
	if err != nil {
		return "", time.Time{}, err
	}
	for name := range strings.FieldsSeq(names) {
		if of, at, isSpare := volume.ParseSpareName(name); isSpare && of == databaseVolume && at.After(since) {
			return name, at, nil
		}
	}
	return "", time.Time{}, fmt.Errorf("the standby copy from after %s was not kept", since.Format(time.TimeOnly))
}
