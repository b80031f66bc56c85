// Package drive takes a stored deploy to its verdict, one pass at a time.
// See DESIGN.md.
package drive

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/control"
	"skein/manager/control/check"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// minPause lies between two looks at a deploy, so that a thousand tasks that start cost a few entries of the log.
const minPause = 100 * time.Millisecond

// maxSendings bounds how often one pass is repeated for test requests. Those of many services could follow each other without end.
const maxSendings = 3

// Driver makes and commits the passes of running deploys. All that it keeps in memory, a new leader can do without.
type Driver struct {
	feature.Env
	observer  func() control.Observer // may be nil, or return nil
	listeners listeners
}

// NewDriver returns a Driver. Without a source, deploys compare no responses.
func NewDriver(env feature.Env, observer func() control.Observer, source answers.Source) *Driver {
	return &Driver{Env: env, observer: observer, listeners: listeners{source: source, byDeploy: map[string]*listener{}}}
}

// Begin makes the first pass of a deploy that was just stored, so that its response shows the first steps.
func (d *Driver) Begin(ctx context.Context, id string) error {
	_, err := d.advance(ctx, id, &store.Document[ledger.Revision]{})
	return err
}

// Run takes a deploy to its verdict.
func (d *Driver) Run(ctx context.Context, id string) error {
	var target store.Document[ledger.Revision]
	_, release := d.listeners.hold(id) // what it has heard must last from pass to pass
	defer release()
	return d.Follow(ctx, func() (time.Time, bool, error) {
		wake, err := d.advance(ctx, id, &target)
		var over bool
		undecodable := d.Store.View(func(tx store.ReadTx) { over = ledger.Active.Get(tx, id).Version == 0 })
		return wake, over, cmp.Or(undecodable, err)
	})
}

// Follow calls look after changes of the store and at the time that it returns, until it reports the end.
func (d *Driver) Follow(ctx context.Context, look func() (wake time.Time, over bool, _ error)) error {
	w := d.Store.Watch(store.KindService, store.KindTask, store.KindNode, store.KindDocument)
	defer w.Close()
	for ctx.Err() == nil {
		w.Discard()
		began := time.Now()
		wake, over, err := look()
		if over || err != nil {
			return err
		}
		pause := time.After(min(max(minPause, 10*time.Since(began)), time.Second))
		var due <-chan time.Time
		if !wake.IsZero() {
			due = time.After(time.Until(wake))
		}
		select {
		case <-ctx.Done():
		case <-w.C():
		case <-due:
		}
		select {
		case <-ctx.Done():
		case <-pause:
		}
	}
	return ctx.Err()
}

// advance makes and commits one pass over a deploy, and returns when the next one is due.
func (d *Driver) advance(ctx context.Context, id string, target *store.Document[ledger.Revision]) (wake time.Time, err error) {
	heard, release := d.listeners.hold(id)
	defer release()
	select {
	case heard.turn <- struct{}{}:
		defer func() { <-heard.turn }()
	case <-ctx.Done():
		return time.Time{}, ctx.Err()
	}
	stack, _ := project.ParseID(id)
	sent := 0
	var refusals []error
	var logs project.Cause
	var news startNews
	for range ledger.MaxAttempts {
		var p *pass
		var source LogSource
		heard.Read(d.Store, stack)
		undecodable := d.Store.View(func(tx store.ReadTx) {
			if p = decide(tx, id, target, heard, news, refusals); p != nil {
				err = claimHosts(p.tx)
				source = LogSourceOf(tx, p.Cause)
			}
		})
		if p == nil || undecodable != nil {
			return time.Time{}, undecodable
		}
		if sent < maxSendings && heard.Send(ctx) {
			sent++
			continue
		}
		if err != nil {
			refusals = append(refusals, err)
			continue
		}
		if news.started == nil && p.starting != nil { // the dispatcher is not asked while the store is locked
			news = d.startNews(p.starting)
			continue
		}
		if !p.changed {
			return p.wake, nil
		}
		if c := p.Cause; p.newCause && c.Task != "" { // now: the rollback may remove the task
			if logs.Task != c.Task {
				logs = *c
				d.ReadLogs(ctx, &logs, source)
			}
			c.Logs, c.LogsError = logs.Logs, logs.LogsError
			c.EarlierError = logs.EarlierError
		}
		d.noteLongHolds(p)
		p.Save(p.tx)
		var results []error
		if _, results, err = d.Store.Batch(ctx, []*api.Txn{{Changes: p.tx.Changes}}); err != nil {
			return p.wake, err
		}
		if err = results[0]; err == nil {
			return p.wake, nil
		}
		if !d.outdated(p.tx.Changes) {
			refusals = append(refusals, err) // a port was taken or a secret removed since the plan, say
		}
	}
	return time.Time{}, fmt.Errorf("deploy %s: %w", id, err)
}

// claimHosts repeats for the services about to be written the one check that the store does not make: another stack may have taken the
// host of a route since the plan.
func claimHosts(tx *ledger.Collector) error {
	var claim []*api.Change // the same for all
	for _, c := range tx.Changes {
		rec, own := c.GetPutService(), &ledger.Collector{ReadTx: tx}
		if !bytes.Contains(rec.GetSpecJson(), []byte(route.Label)) {
			continue
		}
		if _, err := check.Routes(own, rec, tx.Service(rec.Id), nil); err != nil {
			return err
		}
		if own.Changes != nil {
			claim = own.Changes
		}
	}
	tx.Changes = append(tx.Changes, claim...)
	return nil
}

// outdated reports whether an object has another version than the changes expect.
func (d *Driver) outdated(changes []*api.Change) (found bool) {
	d.Store.View(func(tx store.ReadTx) {
		found = slices.ContainsFunc(changes, func(c *api.Change) bool {
			e := c.GetExpect()
			if svc := tx.Service(e.GetId()); svc != nil {
				return svc.Meta.GetVersion() != e.Version
			}
			return max(tx.Document(e.GetId()).GetMeta().GetVersion(), tx.Dependency(e.GetId()).GetMeta().GetVersion()) != e.GetVersion()
		})
	})
	return found
}

// startNews is what only the dispatcher knows of tasks that are starting. The log learns of them only when they are ready.
type startNews struct {
	started  map[string]bool            // tasks that run, but are not healthy yet
	lastSaid map[string]*api.TaskReport // by task
}

func (d *Driver) startNews(taskIDs []string) startNews {
	news := startNews{started: map[string]bool{}, lastSaid: map[string]*api.TaskReport{}}
	if d.observer == nil {
		return news
	}

	if o := d.observer(); o != nil {
		for _, id := range taskIDs {
			report := o.SoftState(id)
			news.started[id] = api.TaskState(report.GetState()) == api.TaskStarting
			news.lastSaid[id] = report
		}
	}
	return news
}
