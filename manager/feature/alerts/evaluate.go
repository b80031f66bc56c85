package alerts

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/feature/metrics"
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
	version uint64 // of the store at the time of found
	quorum  metrics.Quorum
	since   map[string]time.Time // by name: since when findings and documents disagree
}

func (s server) lead(ctx context.Context) error {
	e, beats := evaluator{server: s, found: &findings{}}, heartbeats{server: s}
	defer beats.posts.Wait()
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
	if version, q := e.Store.Version(), e.Quorum(); version != e.version || q != e.quorum || !reflect.DeepEqual(e.doubles(), e.found.doubles) || now.Sub(e.found.now) >= recheck {
		e.found, e.version, e.quorum = e.find(q, now), version, q
	}
	_, err := e.Store.Update(ctx, func(tx store.WriteTx) error {
		var changed []alert.Alert
		for _, name := range e.due(tx, now) {
			if err := store.Try(func() { changed = append(changed, e.toggle(tx, name, now.UTC())) }); err != nil {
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
	return err
}

// due returns the names of the alerts to fire or resolve now.
func (e *evaluator) due(tx store.ReadTx, now time.Time) (names []string) {
	before := e.since
	e.since = map[string]time.Time{}
	disagree := func(name string, patience time.Duration) {
		since, ok := before[name]
		if !ok {
			since = now
		}
		if now.Sub(since) >= patience && len(names) < maxPerTick {
			names = append(names, name)
		} else {
			e.since[name] = since
		}
	}
	count := map[string]int{}
	for _, kind := range alert.Kinds() {
		for _, name := range firing.Names(tx, kind+"/") {
			if count[kind]++; !e.found.kept[name] {
				disagree(name, resolveAfter)
			}
		}
	}
	quiet, mixed := inForce(tx, now), tx.Cluster().GetFeatureLevel() < api.LevelGates // an older leader would never resolve a kind that it does not know
	for _, name := range slices.Sorted(maps.Keys(e.found.raised)) {
		kind := e.found.raised[name].Kind
		if tx.Document(firing.ID(name)) != nil || count[kind] >= maxOfKind || silenced(e.found.raised[name], quiet) || mixed && slices.Contains(alert.NewerKinds(), kind) {
			continue
		}
		switch count[kind]++; kind {
		case alert.FailedDeploy, alert.Recovery, alert.ClonedNode:
			disagree(name, 0) // it does not pass by itself
		case alert.ServiceDown:
			disagree(name, downAfter)
		case alert.Requests:
			disagree(name, failingAfter)
		default:
			disagree(name, fireAfter)
		}
	}
	return names
}

// toggle resolves an alert that fires, and fires any other.
func (e *evaluator) toggle(tx store.WriteTx, name string, now time.Time) alert.Alert {
	doc := firing.Get(tx, name)
	tx.Add(firing.Expect(name, doc.Version))
	if a := doc.Value; doc.Version != 0 {
		a.State, a.ResolvedAt = alert.Resolved, now
		tx.Add(firing.Delete(name))
		tx.Add(resolved.Put(fmt.Sprintf("%019d-%s", now.UnixNano(), a.ID), a))
		return a
	}
	a := e.found.raised[name]
	a.ID, a.State, a.FiredAt = fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, name, now))), alert.Firing, now
	tx.Add(firing.Put(name, a))
	return a
}
