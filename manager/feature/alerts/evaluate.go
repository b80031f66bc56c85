package alerts

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"skein/manager/api/alert"
	"skein/manager/api/health"
	"skein/manager/feature/apps"
	"skein/manager/store"
	"skein/runtime/aligned"
)

const (
	tick = 5 * time.Second
	// recheck is how long findings are reused while neither the store nor the quorum changes.
	recheck = 30 * time.Second
	// A condition must hold for fireAfter, which outlasts the restart of a daemon, and be gone for resolveAfter, by when a new leader has
	// noticed the nodes and managers that are missing.
	fireAfter    = 15 * time.Second
	resolveAfter = 30 * time.Second
	downAfter    = time.Minute     // outlasts the restart of a task
	failingAfter = 2 * time.Minute // outlasts the time for which one burst of errors is counted

	maxPerTick   = 25  // bounds a transaction and a notification; the rest follows
	maxOfKind    = 250 // that fire at once
	keptResolved = 200
)

// evaluator is the memory of one term.
type evaluator struct {
	server
	found   *findings
	version uint64               // of the store at the time of found
	view    apps.LeaderView      // likewise
	since   map[string]time.Time // by timerOf: since when findings and documents disagree
}

func (s server) lead(ctx context.Context) error {
	e, beats := evaluator{server: s, found: &findings{}}, heartbeats{server: s}
	defer beats.posts.Wait()
	s.latestText.Clear() // Another leader may have seen more since.
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(tick):
		}
		beats.send(ctx, time.Now())
		if err := e.step(ctx, time.Now()); err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot record alerts, trying again", "err", err)
		}
	}
}

func (e *evaluator) step(ctx context.Context, now time.Time) error {
	version, view := e.Store.Version(), e.judge.View()
	if version != e.version || !reflect.DeepEqual(view, e.view) || now.Sub(e.found.now) >= recheck {
		e.found = e.find(ctx, now)
		e.version = version
		e.view = view
	}
	var changed []alert.Alert
	_, err := e.Store.Update(ctx, func(tx store.WriteTx) error {
		changed = nil
		active := e.readFiring(tx)
		for _, name := range e.due(tx, active, now) {
			if err := store.Try(func() { changed = append(changed, e.change(tx, name, active, now.UTC())) }); err != nil {
				e.Log.Error("an alert is not resolved", "err", err)
			}
		}
		if len(changed) == 0 {
			return nil
		}
		notify(tx, changed, now)
		old := resolved.Names(tx, "")
		for _, name := range old[:max(0, len(old)-keptResolved)] {
			tx.Add(resolved.Delete(name))
		}
		return nil
	})
	for _, a := range changed {
		if err == nil && a.State == alert.Resolved {
			e.latestText.Delete(a.ID)
		}
	}
	return err
}

// readFiring returns the alerts that fire by name, and notes their latest texts. One that does not decode has only its kind.
func (e *evaluator) readFiring(tx store.ReadTx) map[string]alert.Alert {
	active := map[string]alert.Alert{}
	for _, kind := range alert.Kinds() {
		for _, name := range firing.Names(tx, kind+"/") {
			a := alert.Alert{Kind: kind}
			_ = store.Try(func() { a = firing.Get(tx, name).Value }) // It is logged when the alert is due.
			active[name] = a
			if current, holds := e.found.raised[name]; holds {
				e.latestText.Store(a.ID, current.Message)
			}
		}
	}
	return active
}

// due returns the names of the alerts to change now.
func (e *evaluator) due(tx store.ReadTx, active map[string]alert.Alert, now time.Time) (names []string) {
	before := e.since
	e.since = map[string]time.Time{}
	disagree := func(name, timer string, patience time.Duration) {
		since, ok := before[timer]
		if !ok {
			since = now
		}
		if now.Sub(since) >= patience && len(names) < maxPerTick {
			names = append(names, name)
		} else {
			e.since[timer] = since
		}
	}
	count := map[string]int{}
	activeIDs := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(active)) {
		a := active[name]
		count[a.Kind]++
		activeIDs[a.ID] = true
		if e.found.isOver(name, a) {
			disagree(name, name, resolveAfter)
		}
	}
	quiet := inForce(tx, now)
	for _, name := range slices.Sorted(maps.Keys(e.found.raised)) {
		a := e.found.raised[name]
		fired, fires := active[name]
		switch {
		case silenced(a, quiet):
		case fires && fired.PartOf.ID != "" && !activeIDs[fired.PartOf.ID]:
			// It outlasts what was taken for its cause, and people have been told that all is well.
			disagree(name, timerOf(a), patienceFor(a))
		case !fires && count[a.Kind] < maxOfKind:
			count[a.Kind]++
			disagree(name, timerOf(a), patienceFor(a))
		}
	}
	return names
}

// patienceFor returns how long a condition must hold before its alert fires.
func patienceFor(a alert.Alert) time.Duration {
	switch a.Kind {
	case alert.FailedDeploy, alert.Recovery, alert.ClonedNode:
		return 0 // it does not pass by itself
	case alert.ServiceDown, alert.Dependency:
		return downAfter
	case alert.Requests:
		return failingAfter - timeToShow(health.Code(a.Code))
	}
	return fireAfter
}

// timeToShow returns how long a site with steady traffic has been failing when its condition appears. That time counts towards
// failingAfter. The judge looks at the last minute's requests, of which a fault must first make up its share.
func timeToShow(code health.Code) time.Duration {
	switch code {
	case health.Refuses: // nearly all requests
		return time.Minute
	case health.Hangs, health.RedirectLoop: // half of them
		return 30 * time.Second
	}
	return 0
}

// change fires an alert whose condition holds, and resolves any other. It keeps active up to date.
func (e *evaluator) change(tx store.WriteTx, name string, active map[string]alert.Alert, now time.Time) alert.Alert {
	doc := firing.Get(tx, name)
	tx.Add(firing.Expect(name, doc.Version))
	delete(active, name)
	a, holds := e.found.raised[name]
	if !holds {
		a = e.withLatestText(doc.Value)
		a.State, a.ResolvedAt = alert.Resolved, now
		tx.Add(firing.Delete(name))
		tx.Add(resolved.Put(fmt.Sprintf("%019d-%s", now.UnixNano(), a.ID), a))
		return a
	}
	a.ID = cmp.Or(doc.Value.ID, fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, name, now))))
	a.State, a.FiredAt = alert.Firing, now
	a.PartOf = earlierWithSameCause(a, active)
	active[name] = a
	tx.Add(firing.Put(name, a))
	return a
}
