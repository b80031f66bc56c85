package backups

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/schedule"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
	"skein/runtime/instant"
)

const (
	// firstAfter is the longest wait for the first backup of a volume. At once it would catch a database that is still setting itself up.
	firstAfter = 5 * time.Minute
	// lookPause bounds how often a busy store makes a target look at its jobs.
	lookPause = time.Second
	// The state is saved stateDelay after a deploy or a rotation, whose writes come one by one, but no sooner than stateSpacing after the last.
	stateDelay   = 10 * time.Second
	stateSpacing = time.Minute
)

var retries = backoff.Doubling{First: time.Minute, Max: time.Hour}

// after returns a schedule's first time after t, the zero time if it has none.
func after(times, zone string, t time.Time) time.Time {
	s, err := schedule.Parse(times, zone)
	if err != nil { // "off"
		return time.Time{}
	}
	return s.Next(t)
}

// due is when a backup is wanted, the zero time if never. It follows from the last good backup alone. So each scheduled backup runs once,
// whichever manager leads, and after an outage one catch-up backup runs.
func (j *job) due(tx store.ReadTx, s state) time.Time {
	switch {
	case j.Schedule == backup.Off || s.Since.IsZero():
		return time.Time{}
	case s.Save.Good.IsZero() && j.service == nil:
		return s.Since
	case s.Save.Good.IsZero():
		return j.dueAroundStop(tx, s, instant.FirstDue(after(j.Schedule, j.Timezone, s.Since), s.Since.Add(firstAfter)))
	}
	due := after(j.Schedule, j.Timezone, s.Save.Good)
	if j.service == nil {
		return instant.FirstDue(due, stateOutdatedAt(tx, j.To, s.Save.Good))
	}
	return j.dueAroundStop(tx, s, due)
}

// stateOutdatedAt returns when the cluster's state needs a backup outside its schedule, the zero time if it does not.
func stateOutdatedAt(tx store.ReadTx, target string, lastSaved time.Time) (due time.Time) {
	// The backup of a new volume is of little use without a state that has its service.
	for _, doc := range states.List(tx, target+"/") {
		if doc.Value.Since.After(lastSaved) {
			due = instant.FirstDue(due, doc.Value.Since)
		}
	}
	if changed := lastDeploy(tx); changed.After(lastSaved) {
		afterDeploy := slices.MaxFunc([]time.Time{changed.Add(stateDelay), lastSaved.Add(stateSpacing)}, time.Time.Compare)
		due = instant.FirstDue(due, afterDeploy)
	}
	return due
}

// lastDeploy returns when a service, a secret or a config last changed. Scaling does not count: an autoscaler never stops.
func lastDeploy(tx store.ReadTx) time.Time {
	var last int64
	for _, svc := range tx.Services() {
		if !svc.Job() { // A cron job has a revision for each run.
			last = max(last, versionCreated(tx, svc))
		}
	}
	for _, d := range slices.Concat(tx.Dependencies(store.KindSecret), tx.Dependencies(store.KindConfig)) {
		last = max(last, d.Meta.GetUpdated())
	}
	return time.Unix(0, last)
}

// versionCreated returns when a service got its newest revision that did more than scale, in unix nanoseconds; 0 if that is long ago.
func versionCreated(tx store.ReadTx, svc *store.Service) (created int64) {
	version := lineage.UpdateRevision(svc)
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if r.Number == version {
			created = r.Created
		}
		return r.Number > version
	})
	return created
}

// nextSave is due with the pause after a failure.
func (j *job) nextSave(tx store.ReadTx, s state) time.Time {
	due := j.due(tx, s)
	if due.IsZero() || s.Save.Failures == 0 {
		return due
	}
	again := instant.FirstDue(s.Save.Tried.Add(retries.At(s.Save.Failures-1)), after(j.Schedule, j.Timezone, s.Save.Tried))
	if again.After(due) {
		return again
	}
	return due
}

func (j *job) verifiesBySchedule() bool { return j.Verify != "" && j.Verify != backup.Off }

// nextVerify is at once after the first backup, so that a wrong check shows early.
func (j *job) nextVerify(s state) time.Time {
	switch {
	case !j.verifiesBySchedule() || s.Save.Good.IsZero():
		return time.Time{}
	case s.Verify.Tried.IsZero():
		return s.Save.Good
	}
	return after(j.Verify, j.Timezone, s.Verify.Tried)
}

// copies returns the copies of a volume that its backups are made of.
func copies(c *volumes.Catalog, name string) []*volumes.Copy {
	return slices.DeleteFunc(c.Data(name), func(cp *volumes.Copy) bool { return len(c.Users(cp)) == 0 })
}

func (j *job) hasData(tx store.ReadTx) bool {
	c := volumes.Open(tx, nil)
	return j.service == nil || !slices.ContainsFunc(j.volumes(), func(name string) bool { return len(copies(c, name)) == 0 })
}

// step is the next thing to do in a target.
type step struct {
	job    *job
	at     time.Time // zero: there is none
	verify bool
	notice bool // the job has data that its states do not know of yet
}

func nextStep(tx store.ReadTx, all []*job, target string) (next step) {
	consider := func(s step) {
		if !s.at.IsZero() && (next.at.IsZero() || s.at.Before(next.at)) {
			next = s
		}
	}
	for _, j := range all {
		if j.To != target {
			continue
		}
		// One document that does not decode must not stop the other jobs. Their status names it.
		_ = store.Try(func() {
			for _, key := range j.keys() {
				s := states.Get(tx, key).Value
				if s.Since.IsZero() && j.hasData(tx) {
					consider(step{job: j, at: time.Unix(0, 0), notice: true})
				}
				consider(step{job: j, at: j.nextSave(tx, s)})
				consider(step{job: j, at: j.nextVerify(s), verify: true})
			}
		})
	}
	return next
}

// serve does what is due in a target, one thing at a time, until the target is removed.
func (b *Backups) serve(ctx context.Context, name string) error {
	w := b.Store.Watch(store.KindService, store.KindDocument, store.KindCluster, store.KindDependency)
	defer w.Close()
	for {
		w.Take()
		next, gone, err := b.serveOne(ctx, name)
		if err != nil || gone {
			return err
		}
		var due <-chan time.Time
		if !next.IsZero() {
			due = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-due:
		case <-w.C():
			if err := backoff.Sleep(ctx, min(lookPause, time.Until(instant.FirstDue(next, time.Now().Add(lookPause))))); err != nil {
				return err
			}
		}
	}
}

// serveOne does the step that is due, and returns when to look again.
func (b *Backups) serveOne(ctx context.Context, name string) (again time.Time, gone bool, _ error) {
	done, err := b.turn(ctx, name)
	if err != nil {
		return again, false, err
	}
	defer done()
	var next step
	_, err = b.Store.Update(ctx, func(tx store.WriteTx) error {
		t, err := findTarget(tx, name)
		gone = err != nil
		if gone || t.held(tx) {
			return nil
		}
		all := jobs(tx)
		forgetStates(tx, name, all)
		next = nextStep(tx, all, name)
		return nil
	})
	switch {
	case err != nil || next.at.IsZero() || next.at.After(time.Now()):
		return next.at, gone, err
	case next.notice:
		err = b.update(ctx, next.job, func(*state) {})
	case next.verify:
		_, err = b.verify(ctx, next.job, backup.Restore{})
	default:
		_, err = b.save(ctx, next.job, true)
	}
	return time.Now(), false, err
}
