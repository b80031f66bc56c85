package certificates

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"skein/manager/store"
	"skein/runtime/backoff"
)

const (
	lookupGap     = 30 * time.Second // between two DNS lookups of one host
	lookupTimeout = 3 * time.Second
)

// A visit is a TLS handshake for a host of a route that has no valid certificate.
type visit struct {
	host string
	// addresses is a digest of what the host resolved to afterwards. It is empty if the lookup failed.
	addresses string
}

// lookUpVisited resolves the hosts that nodes report as visited, until ctx is done.
func (k *keeper) lookUpVisited(ctx context.Context, visits chan<- visit) {
	lookedUp := map[string]time.Time{}
	for {
		var name string
		select {
		case <-ctx.Done():
			return
		case name = <-k.nodes.Visited():
		}
		if time.Since(lookedUp[name]) < lookupGap || !k.takesEarlyOrders(name) {
			continue
		}

		v := visit{host: name, addresses: k.lookUp(ctx, name)}
		maps.DeleteFunc(lookedUp, func(_ string, at time.Time) bool { return time.Since(at) >= lookupGap })
		lookedUp[name] = time.Now()

		select {
		case <-ctx.Done():
			return
		case visits <- v:
		}
		_ = backoff.Sleep(ctx, passPause) // this bounds the lookups of all hosts together
	}
}

// takesEarlyOrders keeps a node from having the leader resolve any name that it likes.
func (k *keeper) takesEarlyOrders(name string) bool {
	var takes bool
	err := k.Store.View(func(tx store.ReadTx) {
		takes = records.Get(tx, name).Value.takesEarlyOrders(accounts.Get(tx, accountName), time.Now())
	})
	return err == nil && takes
}

// lookUp returns a digest of a host's addresses, in whatever order they come.
func (k *keeper) lookUp(ctx context.Context, name string) string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	// The final dot keeps the machine's search domains out.
	addresses, err := k.cfg.LookupHost(ctx, name+".")
	if err != nil {
		k.Log.Debug("a visited host does not resolve", "host", name, "error", err)
		return ""
	}

	sorted := slices.Sorted(slices.Values(addresses))
	digest := sha256.Sum256([]byte(strings.Join(sorted, " ")))
	return hex.EncodeToString(digest[:8])
}
