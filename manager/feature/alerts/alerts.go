// Package alerts tells people of the conditions that package apps finds, and of expiring tokens: once when one begins, and once when it ends.
//
// An alert is a document, written in one transaction with its notifications, so a new leader neither repeats nor loses one. Only the time
// for which a condition has held is in memory: a new leader starts it again.
package alerts

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/endpoint"
	"skein/manager/api/metric"
	"skein/manager/feature"
	"skein/manager/feature/apps"
	"skein/manager/feature/webhook"
	"skein/manager/store"
)

// Each write of an alert is one event, so a document changes only when the alert stops being part of another.
const (
	firing   store.Collection[alert.Alert] = "alerts"          // by nameOf
	resolved store.Collection[alert.Alert] = "alerts-resolved" // by time
)

func nameOf(a alert.Alert) string { return a.Kind + "/" + a.ObjectType + "/" + a.ObjectID }

type server struct {
	feature.Env
	judge *apps.Judge
	post  func(context.Context, *store.Store, webhook.Message) error
	// latestText has the latest text of each alert that fires, by its ID. The stored one stays as it was sent, since each write is an event.
	latestText *sync.Map
}

// New returns the feature that turns the judge's conditions into alerts, and keeps their receivers.
func New(env feature.Env, judge *apps.Judge) feature.Feature {
	s := server{Env: env, judge: judge, post: webhook.Try, latestText: new(sync.Map)}
	return feature.Feature{Name: "alerts", Lead: s.lead, Routes: feature.Routes(
		endpoint.Bind(endpoint.ListAlerts, s.list),
		endpoint.Bind(endpoint.ListSilences, s.listSilences),
		endpoint.BindBody(endpoint.AddSilence, s.addSilence),
		endpoint.Bind(endpoint.RemoveSilence, s.removeSilence),
		endpoint.Bind(endpoint.ListReceivers, s.listReceivers),
		endpoint.BindBody(endpoint.SetReceiver, s.setReceiver),
		endpoint.Bind(endpoint.TestReceiver, s.testReceiver),
		endpoint.Bind(endpoint.RemoveReceiver, s.removeReceiver),
	)}
}

// list has those that fire first, and then the newest.
func (s server) list(_ context.Context, r feature.Request) ([]alert.Alert, error) {
	list := []alert.Alert{}
	err := s.Store.View(func(tx store.ReadTx) {
		all, _ := strconv.ParseBool(r.Query.Get("all"))
		quiet := inForce(tx, time.Now())
		for _, d := range firing.List(tx, "") {
			a := s.withLatestText(d.Value)
			a.Silenced = silenced(a, quiet)
			if all || !a.Silenced {
				list = append(list, a)
			}
		}
		if !all {
			list = withoutParts(list)
		}
		slices.SortStableFunc(list, func(a, b alert.Alert) int { return b.FiredAt.Compare(a.FiredAt) })
		if all {
			for _, d := range slices.Backward(resolved.List(tx, "")) {
				list = append(list, d.Value)
			}
		}
	})
	return list, err
}

func (s server) withLatestText(a alert.Alert) alert.Alert {
	if text, ok := s.latestText.Load(a.ID); ok {
		a.Message = text.(string)
	}
	return a
}

// Collect adds the number of alerts that fire.
func Collect(set *metric.Set, tx store.ReadTx) {
	for _, kind := range alert.Kinds() {
		set.Add("skein_alerts_firing", "Alerts that fire.", float64(len(firing.Names(tx, kind+"/"))), "kind", kind)
	}
}

// Publish emits an event for each alert that fires or is resolved from now on, until ctx is done.
func Publish(ctx context.Context, s *store.Store, emit func(events.Message)) {
	since := time.Now() // the log is replayed at the start
	feature.Follow(ctx, s, func(a alert.Alert) {
		// Below that level a leader of any age may write the alerts, and the oldest ones quote the passwords of backups.
		if s.Level() < api.MinLevel {
			return
		}

		if a.FiredAt.After(since) || a.ResolvedAt.After(since) {
			emit(event(a))
		}
	}, firing, resolved)
}

func event(a alert.Alert) events.Message {
	at := a.FiredAt
	if a.State == alert.Resolved {
		at = a.ResolvedAt
	}
	actor := events.Actor{ID: a.ID, Attributes: map[string]string{"kind": a.Kind, "name": a.Object, "message": a.Message}}
	actor.Attributes[alert.AttributeObjectType] = a.ObjectType
	if a.PartOf.ID != "" {
		actor.Attributes["part-of"] = a.PartOf.ID
	}
	if a.Stack != "" {
		actor.Attributes[api.StackLabel] = a.Stack
	}
	return events.Message{Type: alert.EventType, Action: events.Action(a.State), Actor: actor, Scope: "swarm", Time: at.Unix(), TimeNano: at.UnixNano()}
}
