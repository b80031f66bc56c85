// Package password checks the passwords of routes against their bcrypt hashes, for clients who may be strangers.
//
// Hashing takes at most a quarter of one processor, whatever clients send. A password that was right once costs no further hash, so
// guessers do not slow down those who are logged in. Passwords are not kept. Used by agent/proxy.
package password

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"
)

const (
	restFactor = 3  // after a hash, none is begun for so many times as long
	maxWaiting = 32 // different passwords that wait for their hash
	maxKnown   = 4096
	maxGuesser = 1 << 16
	freeTries  = 10 // wrong passwords of a client in a row

	// TryEvery is how often a client may try a further password.
	TryEvery = 5 * time.Second
)

// Result is the verdict on an attempt.
type Result int

// The results.
const (
	Wrong Result = iota
	Right
	Later // it was not looked at: the client has guessed too often, or too many wait
)

// Attempt is what a client sent to a route.
type Attempt struct {
	Client         netip.Addr
	Route          string
	User, Password string
}

type digest [sha256.Size]byte

// guesser is an IPv4 address, or the /64 that one machine has of IPv6, at one route.
type guesser struct {
	network netip.Prefix
	route   string
}

// check is a hash that is being made or waits. Requests with the same password share it: a browser sends many at once.
type check struct {
	done   chan struct{}
	result Result
}

// Checker is a node's. Its methods may be called at the same time.
type Checker struct {
	salt    string
	turn    chan struct{} // capacity 1: full during a hash and the rest after it
	compare func(hash, password []byte) error

	mu      sync.Mutex
	known   map[digest]bool // right passwords
	waiting map[digest]*check
	paidAt  map[guesser]time.Time // when its wrong passwords are forgotten
}

// NewChecker returns a checker that knows no password.
func NewChecker() *Checker {
	return &Checker{
		salt: rand.Text(), turn: make(chan struct{}, 1), compare: bcrypt.CompareHashAndPassword,
		known: map[digest]bool{}, waiting: map[digest]*check{}, paidAt: map[guesser]time.Time{},
	}
}

// Check compares an attempt with the hashes of a route, which are by user.
func (c *Checker) Check(ctx context.Context, a Attempt, hashes map[string]string) Result {
	hash, exists := hashes[a.User]
	if !exists {
		for _, hash = range hashes { // any: the time of the answer must not tell which users there are
			break
		}
	}
	network, _ := a.Client.Prefix(min(a.Client.BitLen(), 64))
	who, key := guesser{network, a.Route}, digest(sha256.Sum256(fmt.Appendf(nil, "%s %q %q %q", c.salt, hashes[a.User], a.User, a.Password)))
	result, ch, first := c.begin(who, key)
	switch {
	case ch == nil:
		return result
	case first:
		c.end(who, key, c.matches(hash, a.Password) && exists)
	}
	select {
	case <-ch.done:
		return ch.result
	case <-ctx.Done():
		return Later
	}
}

// begin returns the result if it needs no hash, else the check to wait for; first is set if the caller has to make it.
func (c *Checker) begin(who guesser, key digest) (_ Result, _ *check, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	debt := max(time.Until(c.paidAt[who]), 0)
	switch {
	case debt > (freeTries-1)*TryEvery: // before all else, or the known passwords could be guessed at full speed
		return Later, nil, false
	case c.known[key]:
		return Right, nil, false
	case c.waiting[key] != nil:
		return Later, c.waiting[key], false
	}
	put(c.paidAt, who, time.Now().Add(debt+TryEvery), maxGuesser)
	if len(c.waiting) == maxWaiting {
		return Later, nil, false
	}
	c.waiting[key] = &check{done: make(chan struct{})}
	return Later, c.waiting[key], true
}

func (c *Checker) matches(hash, password string) bool {
	c.turn <- struct{}{}
	began := time.Now()
	err := c.compare([]byte(hash), []byte(password))
	time.AfterFunc(restFactor*time.Since(began), func() { <-c.turn })
	return err == nil
}

func (c *Checker) end(who guesser, key digest, right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ch := c.waiting[key]
	if right {
		ch.result = Right
		put(c.known, key, true, maxKnown)
		put(c.paidAt, who, c.paidAt[who].Add(-TryEvery), maxGuesser)
	}
	delete(c.waiting, key)
	close(ch.done)
}

// put sets a value. In a map that is full, a random other one makes room.
func put[K comparable, V any](m map[K]V, key K, value V, most int) {
	m[key] = value
	for other := range m {
		if len(m) <= most {
			return
		}
		if other != key {
			delete(m, other)
		}
	}
}
