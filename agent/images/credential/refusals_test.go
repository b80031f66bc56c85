package credential

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
)

type wrongPassword struct{}

func (wrongPassword) Error() string { return "wrong password" }
func (wrongPassword) Unwrap() error { return errdefs.ErrUnauthenticated }
func (wrongPassword) RefusesLogin() {}

// registry has private images, and gives one response to every login.
type registry struct {
	response error
	delay    time.Duration
	logins   atomic.Int32
}

func (r *registry) ask(t *testing.T, image, password string) error {
	t.Cleanup(func() { recent.refusals = nil })
	return Try(t.Context(), image, &password, nil, func(presented *string) error {
		if presented == nil {
			return errdefs.ErrUnauthenticated
		}
		r.logins.Add(1)
		time.Sleep(r.delay)
		return r.response
	})
}

func TestWhenACredentialIsTriedAgain(t *testing.T) {
	wrong, denied := wrongPassword{}, errdefs.ErrPermissionDenied
	for _, c := range []struct {
		name            string
		response        error
		image, password string // of the second request
		after           time.Duration
		logsIn, tried   bool
	}{
		{name: "wrong", response: wrong, image: "web", password: "a", after: 14 * time.Second},
		{name: "wrong, another repository", response: wrong, image: "db", password: "a"},
		{name: "wrong, another registry", response: wrong, image: "r.example/web", password: "a", tried: true},
		{name: "changed", response: wrong, image: "web", password: "b", tried: true},
		{name: "a new login", response: wrong, image: "web", password: "a", logsIn: true, tried: true},
		{name: "later", response: wrong, image: "web", password: "a", after: 15 * time.Second, tried: true},
		{name: "denied, another tag", response: denied, image: "web:2", password: "a"},
		{name: "denied, another repository", response: denied, image: "db", password: "a", tried: true},
		{name: "a rate limit", response: errdefs.ErrUnavailable, image: "web", password: "a", tried: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &registry{response: c.response}
				_ = r.ask(t, "web", "a")
				time.Sleep(c.after)
				if c.logsIn {
					Forget("docker.io")
				}

				r.response = errdefs.ErrUnavailable // The account is locked.
				err := r.ask(t, c.image, c.password)
				_, refused := errors.AsType[RefusedError](err)
				if tried := r.logins.Load() == 2; tried != c.tried || refused == c.tried {
					t.Errorf("tried again: %t, with the result %v", tried, err)
				}
			})
		})
	}
}

func TestSimultaneousRequests(t *testing.T) {
	for _, c := range []struct {
		name        string
		response    error
		delay, took time.Duration
		logins      int32
	}{
		{name: "one failed login", response: wrongPassword{}, delay: time.Second, took: time.Second, logins: 1},
		{name: "long pulls run side by side", delay: time.Minute, took: time.Minute + headStart, logins: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &registry{response: c.response, delay: c.delay}
				began := time.Now()
				var all sync.WaitGroup
				for i := range 4 {
					all.Go(func() { _ = r.ask(t, fmt.Sprint("app", i), "a") })
				}
				all.Wait()

				if r.logins.Load() != c.logins || time.Since(began) != c.took {
					t.Errorf("%d logins in %s", r.logins.Load(), time.Since(began))
				}
			})
		})
	}
}

func TestWhatIsNotRemembered(t *testing.T) {
	r := &registry{response: wrongPassword{}}
	_ = r.ask(t, "web", "")
	if len(recent.refusals) > 0 {
		t.Error("the refusal of one build's client holds for all")
	}

	for i := range maxRefusals + 1 {
		_ = r.ask(t, "web", fmt.Sprint(i))
	}
	if len(recent.refusals) != maxRefusals {
		t.Errorf("%d refusals are kept", len(recent.refusals))
	}
}

func TestPausesGrow(t *testing.T) {
	for _, c := range []struct{ name, script, wait string }{
		{"the first", "refused", "15s"},
		{"a part has passed", "refused 4500ms", "11s"},
		{"the second", "refused 15s refused", "1m0s"},
		{"the third", "refused 15s refused 1m refused", "5m0s"},
		{"the fourth", "refused 15s refused 1m refused 5m refused 4m", "1m0s"},
		{"a request during the pause", "refused 5s refused", "10s"},
		{"after a success", "refused 15s accepted refused", "15s"},
		{"after an outage", "refused 15s unavailable refused", "1m0s"},
		{"after a new login", "refused 15s refused login refused", "15s"},
		{"simultaneous refusals count once", "together 15s refused", "1m0s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for word := range strings.FieldsSeq(c.script) {
					play(t, word)
				}

				err := new(registry).ask(t, "web", "a")
				if !strings.Contains(fmt.Sprint(err), "for another "+c.wait) {
					t.Errorf("got %v, want a wait of %s", err, c.wait)
				}
			})
		})
	}
}

// play runs one word of a script of TestPausesGrow.
func play(t *testing.T, word string) {
	responses := map[string]error{"refused": wrongPassword{}, "accepted": nil, "unavailable": errdefs.ErrUnavailable}

	switch response, isRequest := responses[word]; {
	case isRequest:
		r := &registry{response: response}
		_ = r.ask(t, "web", "a")
	case word == "login":
		Forget("docker.io")
	case word == "together":
		slow := &registry{response: wrongPassword{}, delay: 2 * headStart}
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() { _ = slow.ask(t, "web", "a") })
		}
		all.Wait()
	default:
		pause, err := time.ParseDuration(word)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(pause)
	}
}
