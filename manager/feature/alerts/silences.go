package alerts

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"skein/manager/api/alert"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	silences store.Collection[alert.Silence] = "alert-silences" // by ID

	// Admins and each stack have a limit of their own, so that no deployer uses up that of others.
	maxSilences        = 200
	maxSilencesOfStack = 20
	maxSilence         = 366 * day
)

// inForce skips a silence that does not decode: alerts then fire.
func inForce(tx store.ReadTx, now time.Time) []alert.Silence {
	list := []alert.Silence{}
	for _, id := range silences.Names(tx, "") {
		var s alert.Silence
		if store.Try(func() { s = silences.Get(tx, id).Value }) == nil && s.Until.After(now) {
			list = append(list, s)
		}
	}
	return list
}

func silenced(a alert.Alert, by []alert.Silence) bool {
	return slices.ContainsFunc(by, func(s alert.Silence) bool {
		if s.Stack != "" && s.Stack != a.Stack {
			return false
		}
		return (s.Kind == "" || s.Kind == a.Kind) && slices.Contains([]string{"", a.Object, a.Stack}, s.Object)
	})
}

func (s server) listSilences(context.Context, feature.Request) (list []alert.Silence, _ error) {
	err := s.Store.View(func(tx store.ReadTx) { list = inForce(tx, time.Now()) })
	return list, err
}

// silenceID differs by stack, so a deployer's silence never replaces an admin's.
func silenceID(r alert.SilenceRequest) string {
	subject := r.Kind + "/" + r.Object
	if r.Stack != "" {
		subject = fmt.Sprintf("%q/%s", r.Stack, subject)
	}
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(subject)))
}

// addSilence replaces one for the same object, kind and stack, and deletes those that have ended.
func (s server) addSilence(ctx context.Context, req feature.Request, r alert.SilenceRequest) (alert.Silence, error) {
	switch {
	case r.For <= 0 || r.For > maxSilence:
		return alert.Silence{}, errkind.Invalid("a silence of %v: want more than none, and at most a year", r.For)
	case len(r.Object)+len(r.Stack) > maxMessage:
		return alert.Silence{}, errkind.Invalid("object %.100q: want at most %d bytes", r.Object, maxMessage)
	case r.Kind != "":
		if err := checkKind(r.Kind); err != nil {
			return alert.Silence{}, err
		}
	}
	now := time.Now().UTC()
	added := alert.Silence{ID: silenceID(r), Object: r.Object, Kind: r.Kind, Stack: r.Stack, Until: now.Add(r.For), Author: req.Author.String()}
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		kept := map[string]bool{added.ID: true}
		others := 0
		for _, other := range inForce(tx, now) {
			kept[other.ID] = true
			if other.Stack == r.Stack && other.ID != added.ID {
				others++
			}
		}
		if r.Stack != "" && others >= maxSilencesOfStack {
			return errkind.Conflict("stack %s has %d silences, which is the limit: remove one", r.Stack, maxSilencesOfStack)
		}
		if others >= maxSilences {
			return errkind.Conflict("the cluster has %d silences, which is the limit: remove one", maxSilences)
		}
		for _, id := range silences.Names(tx, "") {
			if !kept[id] {
				tx.Add(silences.Delete(id))
			}
		}
		tx.Add(silences.Put(added.ID, added))
		return nil
	})
	return added, err
}

func (s server) removeSilence(ctx context.Context, req feature.Request) (struct{}, error) {
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		if tx.Document(silences.ID(req.Ref)) == nil {
			return errkind.NotFound(`silence %.100q not found: see "skein alert silence ls"`, req.Ref)
		}
		tx.Add(silences.Delete(req.Ref))
		return nil
	})
	return struct{}{}, err
}
