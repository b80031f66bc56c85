package crypt

import (
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/ident"
	"skein/overlay/reach"
	"skein/overlay/wg"
)

// peer is another node. Each of its keys is a peer of the device.
type peer struct {
	Node
	pairs  []pair
	active Key          // to which this node sends
	status reach.Status // as the device was told
	session
}

// pair is a key of this node and one of a peer. Which pair's secret signs a probe says which keys its sender uses and knows.
type pair struct {
	own    wg.Key
	theirs Key
	secret reach.Secret
}

// pairUp pairs all keys; first this node's present one with the peer's newest, which the peer is sure to have.
func (p *peer) pairUp(keys []ownKey) {
	var pairs []pair
	for _, own := range keys {
		for _, theirs := range slices.Backward(p.Keys) {
			if i := slices.IndexFunc(p.pairs, func(o pair) bool { return o.own == own.public && o.theirs == theirs }); i >= 0 {
				pairs = append(pairs, p.pairs[i])
			} else if secret, err := own.share(theirs); err == nil { // else it is no key, and WireGuard refuses it too
				pairs = append(pairs, pair{own.public, theirs, secret})
			}
		}
	}
	p.pairs = pairs
}

func (k ownKey) share(with Key) (reach.Secret, error) {
	public, err := ecdh.X25519().NewPublicKey(with.Public[:])
	if err != nil {
		return reach.Secret{}, err
	}
	shared, err := k.key.ECDH(public)
	return sha256.Sum256(append([]byte("skein path probe "), shared...)), err
}

// signer is the pair of the peer's newest probe, zero if there is none.
func (p *peer) signer() pair {
	for _, o := range p.pairs {
		if o.secret == p.status.Secret {
			return o
		}
	}
	return pair{}
}

func (p *peer) allowed(k Key) []netip.Prefix {
	return []netip.Prefix{ident.Single(NodeAddr(k.Slot, p.Index, false)), ident.Single(NodeAddr(k.Slot, p.Index, true))}
}

// takePeers makes the peers agree with the config and with this node's keys.
func (t *Tunnel) takePeers(d *device, have wg.State, now time.Time) {
	peers, paths := map[uint32]*peer{}, reach.Config{Self: t.cfg.Self, Relays: t.cfg.Relays}
	taken := map[wg.Key]bool{t.keys[0].public: true}
	for _, n := range t.cfg.Nodes {
		p := t.peers[n.Index]
		if p == nil {
			p = &peer{}
		}
		p.Node = n
		p.Keys = slices.DeleteFunc(slices.Clone(n.Keys), func(k Key) bool { return taken[k.Public] }) // a node may name another's
		if p.pairUp(t.keys); len(p.pairs) == 0 {
			continue
		}
		for _, k := range p.Keys {
			taken[k.Public] = true
		}
		if !slices.Contains(p.Keys, p.active) {
			p.active, p.session = p.Keys[0], session{after: p.after, since: now, due: now}
			if _, successor := have.Peers[p.active.Public]; successor { // its node begins
				p.due = now.Add(firstRetry)
			} else if t.cfg.Self > n.Index && now.After(t.greetAll) {
				p.due = now.Add(settleEvery)
			}
		}
		path := reach.Peer{Index: n.Index, Addr: netip.AddrPortFrom(n.Underlay, p.Keys[0].Port)}
		if last := have.Peers[p.active.Public].Endpoint; !last.Addr().IsLoopback() { // a proxy has ended with its daemon
			path.Last = last
		}
		for _, o := range p.pairs {
			path.Secrets = append(path.Secrets, o.secret)
		}
		peers[n.Index], paths.Peers = p, append(paths.Peers, path)
	}
	t.peers = peers
	d.paths.Set(paths)
}

// Difference is something that the device has otherwise than it should.
type Difference struct {
	Object, State string
	fix           *wg.Change // nil: the key is set
}

// differences leaves out endpoints, which WireGuard changes by itself.
func (t *Tunnel) differences(have wg.State) (list []Difference) {
	if have.Public != t.keys[0].public || have.Port != t.opts.Port {
		list = append(list, Difference{Object: "key and port", State: "differs"})
	}
	want := make(map[wg.Key]bool, len(t.peers))
	for _, p := range t.peers {
		for _, k := range p.Keys {
			want[k.Public] = true
			is := have.Peers[k.Public].Allowed
			if slices.SortFunc(is, netip.Prefix.Compare); !slices.Equal(is, p.allowed(k)) {
				list = append(list, Difference{fmt.Sprintf("peer %s", p.Underlay), "missing, or with other addresses", &wg.Change{Key: k.Public, Allowed: p.allowed(k)}})
			}
		}
	}
	for k := range have.Peers {
		if !want[k] {
			list = append(list, Difference{"peer " + base64.StdEncoding.EncodeToString(k[:]), "surplus", &wg.Change{Key: k, Remove: true}})
		}
	}
	return list
}

// Differences compares the device's key and peers with what they should be. Set repairs them.
func (t *Tunnel) Differences() []Difference {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.dev.Load()
	if d == nil || !d.kernel { // nobody else can change wireguard-go
		return nil
	}
	have, err := d.State()
	if err != nil {
		return []Difference{{Object: ident.TunnelDevice, State: err.Error()}}
	}
	return t.differences(have)
}

// sync makes the device agree with config, keys and paths. The caller holds mu.
func (t *Tunnel) sync(d *device, now time.Time) error {
	have, err := d.State()
	if err != nil {
		return err
	}
	t.takePeers(d, have, now)
	var changes []wg.Change
	for _, diff := range t.differences(have) {
		if diff.fix != nil {
			changes = append(changes, *diff.fix)
		} else if err := d.SetKey(t.keys[0].Private); err != nil {
			return fmt.Errorf("give WireGuard its key and UDP port %d: %w", t.opts.Port, err)
		}
	}
	for _, p := range t.peers {
		more, err := t.follow(d, p, have, now)
		if err != nil {
			return err
		}
		changes = append(changes, more...)
	}
	return d.Change(changes)
}
