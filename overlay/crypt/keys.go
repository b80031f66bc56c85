package crypt

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Key is a public key of a node.
type Key struct {
	Slot   uint8 // 0 or 1
	Public [32]byte
	Port   uint16 // UDP port on the node's underlay address
}

// Slots is how many keys a node may have: one, and its successor while that takes over.
const Slots = 2

// ownKey is a key of this node with its private half, as it rests in the store.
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

// maxKeys bounds what is read back from the store.
const maxKeys = 4096

// loadKeys reads the keys that an earlier daemon left in a memory file.
func loadKeys(fd int) ([]ownKey, error) {
	f := os.NewFile(uintptr(fd), "keys")
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, maxKeys))
	if err != nil {
		return nil, fmt.Errorf("read keys: %w", err)
	}
	var keys []ownKey
	if err := json.Unmarshal(b, &keys); err != nil {
		return nil, fmt.Errorf("read keys: %w", err)
	}
	if len(keys) == 0 || len(keys) > Slots || len(keys) == Slots && keys[0].Slot == keys[1].Slot {
		return nil, fmt.Errorf("read keys: the %d stored keys are not a valid set for this node", len(keys))
	}
	for i := range keys {
		k := &keys[i]
		if k.key, err = ecdh.X25519().NewPrivateKey(k.Private); err != nil || k.Slot >= Slots {
			return nil, fmt.Errorf("stored key is damaged: %w", err)
		}
		k.public = [32]byte(k.key.PublicKey().Bytes())
	}
	return keys, nil
}

// storeKeys has the store keep the keys in memory.
func (t *Tunnel) storeKeys(ctx context.Context, keys []ownKey) error {
	if t.opts.Store == nil {
		return nil
	}
	b, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	fd, err := unix.MemfdCreate("skein-crypt-keys", unix.MFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("keep keys: %w", err)
	}
	f := os.NewFile(uintptr(fd), "keys")
	defer f.Close()
	if _, err := f.Write(b); err != nil {
		return fmt.Errorf("keep keys: %w", err)
	}
	if err := t.opts.Store.StoreFD(ctx, keysName, fd); err != nil {
		return fmt.Errorf("keep keys: %w", err)
	}
	return nil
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

// setKeys stores the keys before anybody uses them. The caller holds mu.
func (t *Tunnel) setKeys(ctx context.Context, keys []ownKey) error {
	if err := t.storeKeys(ctx, keys); err != nil {
		return err
	}
	t.keys, t.published, t.retired = keys, time.Time{}, nil
	t.opts.KeysChanged()
	return nil
}

// firstKey replaces all keys by a new one. The caller holds mu.
func (t *Tunnel) firstKey(ctx context.Context) error {
	k, err := newKey(0, time.Now())
	if err != nil {
		return err
	}
	return t.setKeys(ctx, []ownKey{k})
}
