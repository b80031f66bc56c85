package login

import (
	"context"
	"crypto/sha256"
	"maps"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"
)

const (
	failurePause = 5 * time.Second // nodes ask five times a second while they get no token
	lastUse      = time.Minute     // before a token expires
)

// token is a credential that is good for a time; 0: nobody knows for how long.
type token struct {
	auth registry.AuthConfig
	life time.Duration
}

// identity is who asks for a registry's token: a key, or without one the machine.
type identity struct {
	host, user string
	secret     [sha256.Size]byte
}

// answer is what a cloud gave for an identity. Its fields are set when done is closed.
type answer struct {
	done           chan struct{}
	auth           registry.AuthConfig
	err            error
	renew, expires time.Time
}

func (a *answer) over(at time.Time) bool {
	select {
	case <-a.done:
		return !at.Before(a.renew)
	default:
		return false
	}
}

// Forget has the next call for a registry ask its cloud.
func (c *Client) Forget(host string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.kept, func(who identity, _ *answer) bool { return who.host == host })
}

// keep returns the answer that is kept, or waits for the one request that is made for all who ask meanwhile.
func (c *Client) keep(ctx context.Context, who identity, fetch func(context.Context) (token, error)) (registry.AuthConfig, error) {
	c.mu.Lock()
	a := c.kept[who]
	if now := c.now(); a == nil || a.over(now) {
		maps.DeleteFunc(c.kept, func(_ identity, a *answer) bool { return a.over(now) && now.After(a.expires) })
		before := a
		a = &answer{done: make(chan struct{})}
		c.kept[who] = a
		go c.fill(context.WithoutCancel(ctx), a, before, fetch) // it outlasts a caller that gives up; each request has a timeout
	}
	c.mu.Unlock()
	select {
	case <-a.done:
		return a.auth, a.err
	case <-ctx.Done():
		return registry.AuthConfig{}, ctx.Err()
	}
}

func (c *Client) fill(ctx context.Context, a, before *answer, fetch func(context.Context) (token, error)) {
	defer close(a.done)
	t, err := fetch(ctx)
	switch now := c.now(); {
	case err == nil:
		a.auth, a.expires = t.auth, now.Add(t.life-lastUse)
		a.renew = now.Add(min(t.life/4*3, t.life-lastUse)) // the rest is for pulls that have begun, and for a cloud that is busy
	case errdefs.IsUnavailable(err) && before != nil && now.Before(before.expires):
		a.auth, a.expires, a.renew = before.auth, before.expires, now.Add(failurePause)
	default:
		a.err, a.renew = err, now.Add(failurePause)
	}
}
