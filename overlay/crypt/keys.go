package crypt

import (
	"crypto/ecdh"
	"crypto/rand"
	"fmt"
	"slices"
	"time"
)

// Key is a public key of a node.
type Key struct {
	Slot   uint8 // 0 or 1
	Public [32]byte
	Port   uint16 // UDP port on the node's underlay address
}

// Slots is how many keys a node may have: one, and its successor while that takes over.
const Slots = 2

// ownKey is a key of this node with its private half, as it rests in the key file.
type ownKey struct {
	Slot    uint8
	Private []byte
	Created time.Time

	key    *ecdh.PrivateKey
	public [32]byte
}

func newKey(slot uint8, now time.Time) (ownKey, error) {
	k, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return ownKey{}, fmt.Errorf("make a key: %w", err)
	}
	return ownKey{Slot: slot, Private: k.Bytes(), Created: now, key: k, public: [32]byte(k.PublicKey().Bytes())}, nil
}

// Keys are this node's public keys, the oldest first.
func (t *Tunnel) Keys() []Key {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := slices.Clone(t.retired)
	for _, k := range t.keys {
		out = append(out, t.publicOf(k))
	}
	return out
}

func (t *Tunnel) publicOf(k ownKey) Key {
	return Key{Slot: k.Slot, Public: k.public, Port: t.opts.Port}
}

// setKeys replaces the keys of a running tunnel. It saves them before anybody uses them. The caller holds mu.
func (t *Tunnel) setKeys(keys []ownKey) error {
	if err := t.saveKeys(keys); err != nil {
		return err
	}

	t.useKeys(keys)
	return nil
}

func (t *Tunnel) useKeys(keys []ownKey) {
	t.keys = keys
	t.published = time.Time{}
	t.retired = nil
	t.opts.KeysChanged()
}

// firstKey replaces all keys by a new one, which is in memory until the node is in a cluster. The caller holds mu.
func (t *Tunnel) firstKey() error {
	k, err := newKey(0, time.Now())
	if err != nil {
		return err
	}

	t.isSaved = false
	t.unconfirmed = false
	t.greetAll = time.Time{}
	t.useKeys([]ownKey{k})
	return nil
}
