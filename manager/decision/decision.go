// Package decision keeps what the cluster decided by itself, and makes an event of it on every manager.
package decision

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/feature"
	"skein/manager/loop"
	"skein/manager/store"
)

const (
	decisions store.Collection[api.Decision] = "decisions"

	kept         = 1000
	fewPerObject = 50   // so many go by their age alone
	maxReason    = 1000 // characters
)

// Record is the change that stores a decision. It belongs into the transaction that carries the decision out.
func Record(d api.Decision) *api.Change {
	d.Time, d.Reason = d.Time.UTC(), OneLine(d.Reason, maxReason)
	return decisions.Put(fmt.Sprintf("%019d-%.6x", d.Time.UnixNano(), sha256.Sum256(fmt.Append(nil, d))), d)
}

// OneLine makes at most limit printable characters of text that may come from a container: docker events prints it as it is.
func OneLine(s string, limit int) string {
	return strings.Join(strings.FieldsFunc(fmt.Sprintf("%.*s", limit, s), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}

// RecordAbout is Record for controllers that also run below api.LevelDeploys, where it gives no change; nor for a service that is gone.
func RecordAbout(tx store.ReadTx, s *store.Service, now time.Time, action, reason string) []*api.Change {
	if s == nil || tx.Cluster().GetFeatureLevel() < api.LevelDeploys {
		return nil
	}
	return []*api.Change{Record(About(s, now, action, reason))}
}

// About is a decision about a service.
func About(s *store.Service, now time.Time, action, reason string) api.Decision {
	return api.Decision{Time: now, Action: action, Object: s.Name, ServiceID: s.Id, Stack: s.Spec.Labels[api.StackLabel], Reason: reason}
}

// List returns the decisions that are kept, the oldest first.
func List(tx store.ReadTx) []api.Decision {
	list := []api.Decision{}
	for _, d := range decisions.List(tx, "") {
		list = append(list, d.Value)
	}
	return list
}

// New returns the feature that lists decisions and removes old ones.
func New(env feature.Env) feature.Feature {
	return feature.Feature{
		Name: "decisions",
		Lead: func(ctx context.Context) error { return loop.Run(ctx, env.Store, pruner{}) },
		Routes: feature.Routes(
			endpoint.Bind(endpoint.Freeze, setFrozen(env.Store, true)),
			endpoint.Bind(endpoint.Unfreeze, setFrozen(env.Store, false)),
			endpoint.Bind(endpoint.ListDecisions, func(context.Context, feature.Request) (list []api.Decision, _ error) {
				err := env.Store.View(func(tx store.ReadTx) { list = List(tx) })
				return list, err
			}),
		),
	}
}

type pruner struct{}

func (pruner) Name() string        { return "decisions" }
func (pruner) Kinds() []store.Kind { return []store.Kind{store.KindDocument} }

// Step lets a tenth more pile up, so that not every decision costs a second entry. Then those go that have most newer ones about the same
// object: a job that runs each minute must not push out all else.
func (pruner) Step(tx store.ReadTx, _ loop.Keys, _ time.Time) (changes loop.Changes, _ time.Time) {
	names := decisions.Names(tx, "")
	if len(names) <= kept+kept/10 {
		return nil, time.Time{}
	}
	count, rank := map[string]int{}, map[string]int{}
	for _, name := range slices.Backward(names) {
		_ = store.Try(func() { // one that does not decode has the lowest rank, and stays
			object := decisions.Get(tx, name).Value.Object
			count[object]++
			rank[name] = max(count[object], fewPerObject)
		})
	}
	slices.SortStableFunc(names, func(a, b string) int { return rank[b] - rank[a] })
	for _, name := range names[:len(names)-kept] {
		changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{decisions.Delete(name)}}, Key: store.Key{Kind: store.KindDocument}})
	}
	return changes, time.Time{}
}

// Publish emits an event for each decision from now on, until ctx is done.
func Publish(ctx context.Context, s *store.Store, emit func(events.Message)) {
	since := time.Now() // the log is replayed at the start
	feature.Follow(ctx, s, func(d api.Decision) {
		if !d.Time.Before(since) {
			emit(event(d))
		}
	}, decisions)
}

func event(d api.Decision) events.Message {
	actor := events.Actor{ID: d.Object, Attributes: map[string]string{"name": d.Object, "reason": d.Reason}}
	if d.Stack != "" {
		actor.Attributes[api.StackLabel] = d.Stack
	}
	return events.Message{Type: "decision", Action: events.Action(d.Action), Actor: actor, Scope: "swarm", Time: d.Time.Unix(), TimeNano: d.Time.UnixNano()}
}
