// This file remembers refused credentials. Registries lock an account after repeated failed logins, and then respond with 429, which looks
// like an outage.

package credential

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/distribution/reference"

	"skein/runtime/errkind"
)

const (
	maxRefusals = 1024
	// headStart is how long requests wait for one that is already presenting their credential. That one may be a long pull.
	headStart = 2 * time.Second
)

// pauses follow the refusals in a row, and the last one repeats. The first is short, because its cause is often mended at once.
var pauses = []time.Duration{15 * time.Second, time.Minute, 5 * time.Minute}

var errRemembered = errkind.Unauthenticated("the registry has refused the credential")

// recent is one for the process, because a registry counts its lookups, pulls and builds together.
var recent = memory{trials: map[account]context.Context{}}

// account is one credential at one registry.
type account struct {
	registry string
	hash     [sha256.Size]byte
}

type refusal struct {
	account
	repository string    // empty: all of them
	repeats    int       // how many came before it in a row
	until      time.Time // the end of its pause
}

func (r refusal) covers(who account, repository string) bool {
	return r.account == who && (r.repository == "" || r.repository == repository)
}

// loginRefusal is the image store's error for a credential that is wrong for every repository.
type loginRefusal interface {
	error
	RefusesLogin()
}

type memory struct {
	mu       sync.Mutex
	refusals []refusal                   // the oldest first
	trials   map[account]context.Context // each ends with its request, or with its head start
}

// Forget has all credentials for a registry tried again. It is called after a login there.
func Forget(registry string) {
	recent.mu.Lock()
	defer recent.mu.Unlock()
	recent.refusals = slices.DeleteFunc(recent.refusals, func(r refusal) bool { return r.registry == registry })
}

// present calls request with a credential, or returns errRemembered.
func present[C comparable](ctx context.Context, image string, credential *C, request func(*C) error) error {
	// An empty credential stands for that of a build's client, which may be another one each time.
	var empty C
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil || *credential == empty {
		return request(credential)
	}
	who := account{registry: reference.Domain(named), hash: sha256.Sum256(fmt.Appendf(nil, "%#v", *credential))}
	repository := reference.Path(named)

	done := recent.awaitTrial(ctx, who)
	defer done()

	began := time.Now()
	if until := recent.pausedUntil(who, repository); began.Before(until) {
		roundedUp := (until.Sub(began) + time.Second - 1).Truncate(time.Second)
		return fmt.Errorf("%w, so it is not tried for another %s, or until a new login", errRemembered, roundedUp)
	}

	err = request(credential)
	if _, everywhere := errors.AsType[loginRefusal](err); everywhere {
		recent.add(who, "", began)
	} else if IsRefusal(err) {
		recent.add(who, repository, began)
	} else if err == nil {
		recent.noteSuccess(who, repository, began)
	}
	return err
}

// awaitTrial lets one of several simultaneous requests go first, so that the others learn of its refusal.
func (m *memory) awaitTrial(ctx context.Context, who account) (done func()) {
	m.mu.Lock()
	if first := m.trials[who]; first != nil {
		m.mu.Unlock()
		<-first.Done()
		return func() {}
	}

	trial, end := context.WithTimeout(ctx, headStart)
	m.trials[who] = trial
	m.mu.Unlock()

	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.trials, who)
		end()
	}
}

func (m *memory) pausedUntil(who account, repository string) (until time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, r := range m.refusals {
		if r.covers(who, repository) && r.until.After(until) {
			until = r.until
		}
	}
	return until
}

// add notes the refusal of a request that began at a time.
func (m *memory) add(who account, repository string, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	next := refusal{account: who, repository: repository}
	if i := slices.IndexFunc(m.refusals, func(r refusal) bool { return r.account == who && r.repository == repository }); i >= 0 {
		last := m.refusals[i]
		if began.Before(last.until) {
			return // No request begins during a pause, so this one ran beside the one that caused it.
		}
		next.repeats = last.repeats + 1
		m.refusals = slices.Delete(m.refusals, i, i+1)
	}
	next.until = time.Now().Add(pauses[min(next.repeats, len(pauses)-1)])

	if len(m.refusals) == maxRefusals {
		m.refusals = m.refusals[1:]
	}
	m.refusals = append(m.refusals, next)
}

// noteSuccess forgets the refusals from before a request. A long pull says nothing about those that came while it ran.
func (m *memory) noteSuccess(who account, repository string, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refusals = slices.DeleteFunc(m.refusals, func(r refusal) bool { return r.covers(who, repository) && !began.Before(r.until) })
}
