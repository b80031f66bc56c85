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
	refusalLifetime = 5 * time.Minute
	maxRefusals     = 1024
	// headStart is how long requests wait for one that is already presenting their credential. That one may be a long pull.
	headStart = 2 * time.Second
)

var errRemembered = errkind.Unauthenticated("the registry has refused the credential, so it is not tried for up to %.0f minutes, or until a new login",
	refusalLifetime.Minutes())

// recent is one for the process, because a registry counts its lookups, pulls and builds together.
var recent = memory{trials: map[account]context.Context{}}

// account is one credential at one registry.
type account struct {
	registry string
	hash     [sha256.Size]byte
}

type refusal struct {
	account
	repository string // empty: all of them
	at         time.Time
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
	if recent.isRefused(who, repository) {
		return errRemembered
	}

	err = request(credential)
	if _, everywhere := errors.AsType[loginRefusal](err); everywhere {
		recent.add(who, "")
	} else if IsRefusal(err) {
		recent.add(who, repository)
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

func (m *memory) isRefused(who account, repository string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.refusals, func(r refusal) bool {
		coversRepository := r.repository == "" || r.repository == repository
		return r.account == who && coversRepository && time.Since(r.at) < refusalLifetime
	})
}

func (m *memory) add(who account, repository string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.refusals) == maxRefusals {
		m.refusals = m.refusals[1:]
	}
	m.refusals = append(m.refusals, refusal{account: who, repository: repository, at: time.Now()})
}
