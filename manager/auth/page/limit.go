package page

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// A client may fail allowedFailures logins in a row, and then gets one more attempt each retryInterval.
	allowedFailures = 10
	retryInterval   = 10 * time.Second

	maxClients = 10_000
)

// loginLimiter limits the failed logins of each client address. There is no limit for a user or for the cluster, because a stranger
// could use that up for the whole team. The zero value is ready to use.
type loginLimiter struct {
	mu sync.Mutex
	// restoredAt is when each client will have all its attempts again.
	restoredAt map[netip.Addr]time.Time
}

// take uses up one attempt of a client, and reports whether it had one. An attempt is taken before its outcome is known, so that
// parallel requests cannot exceed the limit.
func (l *loginLimiter) take(client netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := clientKey(client)
	restoredAt, known := l.restoredAt[key]
	if !known {
		l.makeRoom()
	}
	debt := max(time.Until(restoredAt), 0) + retryInterval
	if debt > allowedFailures*retryInterval {
		return false
	}
	l.restoredAt[key] = time.Now().Add(debt)
	return true
}

// refund gives back an attempt that has succeeded.
func (l *loginLimiter) refund(client netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := clientKey(client)
	if restoredAt, known := l.restoredAt[key]; known {
		l.restoredAt[key] = restoredAt.Add(-retryInterval)
	}
}

// makeRoom forgets an arbitrary client if the table is full. To refuse new clients instead would let a stranger with many addresses lock
// everybody out.
func (l *loginLimiter) makeRoom() {
	if l.restoredAt == nil {
		l.restoredAt = map[netip.Addr]time.Time{}
	}
	for key := range l.restoredAt {
		if len(l.restoredAt) < maxClients {
			return
		}
		delete(l.restoredAt, key)
	}
}

// clientKey counts an IPv6 /64 as one client, because one machine can use all its addresses.
func clientKey(client netip.Addr) netip.Addr {
	client = client.Unmap()
	if client.Is4() {
		return client
	}
	return netip.PrefixFrom(client, 64).Masked().Addr()
}
