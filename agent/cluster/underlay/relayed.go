package underlay

import (
	"cmp"
	"context"
	"slices"
	"time"

	"skein/runtime/backoff"
)

const (
	lookEvery = 20 * time.Millisecond
	// relayLasts is how long a relay must be in use before it counts. A manager that learns of a new node late may happen to answer
	// through the relay first. The direct path is then tried again within two seconds.
	relayLasts = 3 * time.Second
	// findWithin is how long a node may take to find any path.
	findWithin = 10 * time.Second
)

// RelayedPath leads to a manager through a relay, which may be that manager itself. Both are hostnames.
type RelayedPath struct{ Manager, Relay string }

// RelayedManagers returns the relayed paths to the managers, if this node reaches none of them directly. Every node can call the managers,
// also from behind NAT, so the cause is a closed UDP port. It returns as soon as one direct path works, and after some seconds otherwise.
func (u *Underlay) RelayedManagers(ctx context.Context) ([]RelayedPath, error) {
	began := time.Now()
	lastUnrelayed := began

	for {
		relayed, needsNoRelay := u.pathsToManagers()
		switch {
		case needsNoRelay:
			return nil, nil
		case len(relayed) == 0 && time.Since(began) >= findWithin:
			return nil, nil // Nothing shows that UDP is to blame.
		case len(relayed) == 0:
			lastUnrelayed = time.Now()
		case time.Since(lastUnrelayed) >= relayLasts:
			return relayed, nil
		}

		if err := backoff.Sleep(ctx, lookEvery); err != nil {
			return nil, err
		}
	}
}

// pathsToManagers looks once. Both results are zero until the node has its tables and a path that works.
func (u *Underlay) pathsToManagers() (relayed []RelayedPath, needsNoRelay bool) {
	all := u.nodes.Load()
	if all.self == 0 {
		return nil, false
	}

	hasOtherManager := false
	for index, node := range all.byIndex.All() {
		if index == all.self || node.RelayAddr == "" {
			continue
		}
		hasOtherManager = true

		relay, works := u.cfg.Tunnel.RelayTo(index)
		if works && relay == 0 {
			return nil, true
		}
		if works {
			relayed = append(relayed, RelayedPath{Manager: node.Hostname, Relay: all.byIndex.Get(relay).GetHostname()})
		}
	}

	slices.SortFunc(relayed, func(a, b RelayedPath) int { return cmp.Compare(a.Manager, b.Manager) })
	return relayed, !hasOtherManager // A plain cluster lists no nodes here.
}
