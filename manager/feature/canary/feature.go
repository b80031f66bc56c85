// Package canary decides how far a canary or blue/green update goes: it sets the new version's share of the requests, compares its answers
// with the old one's, and promotes or aborts it.
package canary

import (
	"context"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/canarystate"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// New returns the feature. traffic has the counters of the proxies.
func New(env feature.Env, traffic func(serviceID string) route.Traffic) feature.Feature {
	return feature.Feature{
		Name: "canaries",
		Lead: func(ctx context.Context) error { return lead(ctx, env, NewController(env.Store, traffic)) },
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListCanaries, func(context.Context, feature.Request) (list []rollout.Status, _ error) {
				err := env.Store.View(func(tx store.ReadTx) { list = List(tx) })
				return list, err
			}),
			endpoint.Bind(endpoint.PromoteCanary, command(env.Store, promote)),
			endpoint.Bind(endpoint.AbortCanary, command(env.Store, func(s *canarystate.State, _ *rollout.Settings) { s.Abort("`skein service abort`") })),
		),
	}
}

// lead makes rounds as often as proxies report, and none while there is no canary.
func lead(ctx context.Context, env feature.Env, c *Controller) error {
	some := func(tx store.ReadTx) bool { return len(canarystate.States.Names(tx, "")) > 0 }
	for {
		if err := feature.Await(ctx, env.Store, some, store.KindDocument); err != nil {
			return err
		}
		if err := c.Round(ctx, time.Now()); err != nil && !errdefs.IsConflict(err) && ctx.Err() == nil {
			env.Log.Warn("store the progress of a canary", "err", err)
		}
		if err := backoff.Sleep(ctx, route.ReportBusy); err != nil {
			return err
		}
	}
}

// List returns the canaries that run.
func List(tx store.ReadTx) []rollout.Status {
	list := []rollout.Status{}
	for _, svc := range tx.Services() {
		if doc, set := running(tx, svc); set != nil {
			list = append(list, status(svc, doc.Value, set))
		}
	}
	return list
}

func status(svc *store.Service, s canarystate.State, set *rollout.Settings) rollout.Status {
	return rollout.Status{Service: svc.Name, Stack: svc.Spec.Labels[api.StackLabel], Percent: s.Percent, Started: s.Started, Message: s.Message(set)}
}

func promote(s *canarystate.State, set *rollout.Settings) {
	if set.BlueGreen && s.Percent < s.Target {
		s.Approved, s.Waiting = true, "the switch, which comes as soon as its tasks are ready"
	} else {
		s.Approved = true
		s.Phase = canarystate.Promoted
	}
}

// command answers a request by changing the canary of a service.
func command(s *store.Store, change func(*canarystate.State, *rollout.Settings)) func(context.Context, feature.Request) (rollout.Status, error) {
	return func(ctx context.Context, r feature.Request) (answer rollout.Status, err error) {
		err = s.UpdateRetrying(ctx, func(tx store.WriteTx) error {
			svc, err := tx.FindService(r.Ref)
			if err != nil {
				return err
			}
			doc, set := running(tx, svc)
			if set == nil {
				return errkind.Conflict("service %s has no canary or blue/green update in progress", svc.Name)
			}
			change(&doc.Value, set)
			tx.Add(canarystate.Put(doc)...)
			answer = status(svc, doc.Value, set)
			return nil
		})
		return answer, err
	}
}
