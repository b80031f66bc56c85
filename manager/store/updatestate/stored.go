package updatestate

import (
	"encoding/json"
	"slices"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
)

// The documents, by service id. Unless a comment says otherwise, only their presence counts.
const (
	paces          store.Collection[Pace]        = "update-batches"
	keepsFallback  store.Collection[bool]        = "update-keeps-fallback"
	defaultOrder   store.Collection[bool]        = "update-default-order" // false: also OptionalOverlap
	forced         store.Collection[bool]        = "update-forced"
	holds          store.Collection[bool]        = "update-awaits-answers" // true: HoldCapacity; false: HoldCompletion
	recalls        store.Collection[route.Split] = "update-recalled"
	namedStopFirst store.Collection[bool]        = "update-named-stop-first"
	rollsBack      store.Collection[uint64]      = "update-rolls-back"
)

// MarshalJSON writes a pace as one number: its largest batch, 1 if batches do not grow, or 0 if it is not left to Skein.
func (p Pace) MarshalJSON() ([]byte, error) {
	if !p.LeftToSkein {
		return json.Marshal(0)
	}
	return json.Marshal(max(1, p.LargestBatch))
}

// UnmarshalJSON reads what MarshalJSON writes.
func (p *Pace) UnmarshalJSON(text []byte) error {
	var stored uint64
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}

	*p = Pace{LeftToSkein: stored > 0}
	if stored > 1 {
		p.LargestBatch = stored
	}
	return nil
}

// Read returns the rules of a service.
func Read(tx store.ReadTx, serviceID string) Rules {
	r := Rules{
		KeepsFallback:  has(tx, keepsFallback, serviceID),
		Forced:         has(tx, forced, serviceID),
		DefaultOrder:   has(tx, defaultOrder, serviceID),
		NamedStopFirst: has(tx, namedStopFirst, serviceID),
	}
	r.OptionalOverlap = r.DefaultOrder && !decode(tx, defaultOrder, serviceID, &r.Undecodable)
	r.RollsBack = decode(tx, rollsBack, serviceID, &r.Undecodable)
	r.Pace = decode(tx, paces, serviceID, &r.Undecodable)

	switch {
	case decode(tx, holds, serviceID, &r.Undecodable):
		r.Hold = HoldCapacity
	case has(tx, holds, serviceID):
		r.Hold = HoldCompletion
	}

	if has(tx, recalls, serviceID) {
		r.Recall = new(decode(tx, recalls, serviceID, &r.Undecodable))
	}
	return r
}

func has[T any](tx store.ReadTx, from store.Collection[T], serviceID string) bool {
	return tx.Document(from.ID(serviceID)) != nil
}

// decode returns the zero value for a document that is missing or does not decode.
func decode[T any](tx store.ReadTx, from store.Collection[T], serviceID string, failure *error) (value T) {
	if err := store.Try(func() { value = from.Get(tx, serviceID).Value }); err != nil {
		*failure = err
	}
	return value
}

type collection interface {
	Name(store.Key) (string, bool)
	Names(tx store.ReadTx, prefix string) []string
}

var collections = []collection{paces, keepsFallback, defaultOrder, forced, holds, recalls, namedStopFirst, rollsBack}

// ServiceOf returns the service whose rules a changed key is part of.
func ServiceOf(key store.Key) (serviceID string, ok bool) {
	for _, c := range collections {
		if id, ok := c.Name(key); ok {
			return id, true
		}
	}
	return "", false
}

// Services returns the sorted ids of the services whose stored rules meet a condition. They may have been removed.
func Services(tx store.ReadTx, meets func(Rules) bool) (ids []string) {
	for _, c := range collections {
		ids = append(ids, c.Names(tx, "")...)
	}

	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return !meets(Read(tx, id)) })
}

// SetKeepsFallback returns the change that writes Rules.KeepsFallback.
func SetKeepsFallback(serviceID string, on bool) *api.Change {
	return putOrDelete(keepsFallback, serviceID, true, on)
}

// SetForced returns the change that writes Rules.Forced.
func SetForced(serviceID string, on bool) *api.Change {
	return putOrDelete(forced, serviceID, true, on)
}

// SetDefaultOrder returns the change that writes Rules.DefaultOrder.
func SetDefaultOrder(serviceID string, on bool) *api.Change {
	return putOrDelete(defaultOrder, serviceID, true, on)
}

// SetOptionalOverlap returns the change that sets Rules.OptionalOverlap and Rules.DefaultOrder. SetDefaultOrder clears it.
func SetOptionalOverlap(serviceID string) *api.Change {
	return defaultOrder.Put(serviceID, false)
}

// SetNamedStopFirst returns the change that writes Rules.NamedStopFirst.
func SetNamedStopFirst(serviceID string, on bool) *api.Change {
	return putOrDelete(namedStopFirst, serviceID, true, on)
}

// SetRollsBack returns the change that writes Rules.RollsBack.
func SetRollsBack(serviceID string, revision uint64) *api.Change {
	return putOrDelete(rollsBack, serviceID, revision, revision != 0)
}

// SetPace returns the change that writes Rules.Pace.
func SetPace(serviceID string, pace Pace) *api.Change {
	return putOrDelete(paces, serviceID, pace, pace.LeftToSkein)
}

// SetHold returns the change that writes Rules.Hold.
func SetHold(serviceID string, hold Hold) *api.Change {
	return putOrDelete(holds, serviceID, hold == HoldCapacity, hold != NoHold)
}

// SetRecall returns the change that writes Rules.Recall.
func SetRecall(serviceID string, recall *route.Split) *api.Change {
	if recall == nil {
		return recalls.Delete(serviceID)
	}
	return recalls.Put(serviceID, *recall)
}

func putOrDelete[T any](in store.Collection[T], serviceID string, value T, isPresent bool) *api.Change {
	if isPresent {
		return in.Put(serviceID, value)
	}
	return in.Delete(serviceID)
}
