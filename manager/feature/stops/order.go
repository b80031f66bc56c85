package stops

import (
	"context"
	"slices"
	"time"

	"skein/manager/feature/deploy"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/stopstate"
	"skein/runtime/backoff"
)

// This file holds and releases the services in the order of depends_on. Each step follows from the store, so any leader can take it.

const (
	// maxTurnWait is how long the services that are left wait for the next turn. Two may need each other to become healthy, or to end.
	maxTurnWait = 2 * time.Minute
	// turnPoll keeps a thousand tasks that start from costing a thousand looks.
	turnPoll = 100 * time.Millisecond
)

// underWay lists the stacks that have a service left to hold or to release.
func underWay(tx store.ReadTx) (stacks []string) {
	for _, doc := range stopstate.Records.List(tx, "") {
		if len(leftOf(tx, doc.Value)) > 0 {
			stacks = append(stacks, doc.Name)
		}
	}
	return stacks
}

// leftOf returns the services that wait for their turn: those that are stopped and not held, or held and not stopped.
func leftOf(tx store.ReadTx, rec stopstate.Record) (left []*store.Service) {
	for _, id := range slices.Concat(rec.Stopped, rec.Held) {
		if svc := tx.Service(id); svc != nil && slices.Contains(rec.Stopped, id) != slices.Contains(rec.Held, id) {
			left = append(left, svc)
		}
	}
	return left
}

// advance returns when it has given some services their turn, or none is left.
func (s *server) advance(ctx context.Context, stack string) error {
	for began := time.Now(); ; {
		var waits bool
		err := s.change(ctx, stack, func(tx store.WriteTx, rec *stopstate.Record) error {
			left := leftOf(tx, *rec)
			due := left
			if time.Since(began) < maxTurnWait {
				due = inTurn(tx, stack, *rec, left)
			}

			for _, svc := range due {
				giveTurn(rec, svc.Id)
			}
			waits = len(due) == 0 && len(left) > 0
			return nil
		})
		if err != nil || !waits {
			return err
		}

		if err := backoff.Sleep(ctx, turnPoll); err != nil {
			return err
		}
	}
}

// inTurn returns those of the services that have nothing to wait for.
func inTurn(tx store.ReadTx, stack string, rec stopstate.Record, left []*store.Service) []*store.Service {
	var waiting map[string]bool
	if len(rec.Stopped) == 0 {
		waiting = deploy.Waiting(tx, stack)
	} else {
		hasEnded := func(svc *store.Service) bool {
			return slices.Contains(rec.Held, svc.Id) && ledger.LiveTasks(tx, svc) == 0
		}
		waiting = dependson.Of(tx, stack).NeededBy(slices.DeleteFunc(servicesOf(tx, stack), hasEnded))
	}

	return slices.DeleteFunc(slices.Clone(left), func(svc *store.Service) bool { return waiting[svc.Name] })
}

func giveTurn(rec *stopstate.Record, serviceID string) {
	if i := slices.Index(rec.Held, serviceID); i >= 0 {
		rec.Held = slices.Delete(rec.Held, i, i+1)
	} else {
		rec.Held = append(rec.Held, serviceID)
	}
}
