package crypt

import (
	"crypto/ecdh"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"

	"skein/runtime/atomicfile"
)

const keyFileFormat = 1

// keyFile lets a node boot with the keys that its peers know. It is a stored format.
type keyFile struct {
	Format int
	Home   home
	Keys   []ownKey
}

// home tells a machine from a copy of its disk. A copy must not use the keys: it would take the original's sessions away.
type home struct {
	Machine string     `json:",omitempty"` // the firmware's UUID, which a hypervisor changes for a clone
	Addr    netip.Addr `json:",omitzero"`  // the local address of the tunnel
}

// machineUUID is empty on a machine whose firmware has none.
func machineUUID() string {
	uuid, _ := os.ReadFile("/sys/class/dmi/id/product_uuid") // The address is then all that tells a copy.
	return strings.TrimSpace(string(uuid))
}

// loadKeys takes up the keys of an earlier daemon. The error is fs.ErrNotExist if there are none.
func (t *Tunnel) loadKeys() error {
	content, err := os.ReadFile(t.opts.KeyFile)
	if err != nil {
		return err
	}
	var file keyFile
	if err := json.Unmarshal(content, &file); err != nil {
		return fmt.Errorf("read %s: %w", t.opts.KeyFile, err)
	}
	if file.Format != keyFileFormat {
		return fmt.Errorf("read %s: unknown format %d", t.opts.KeyFile, file.Format)
	}
	if err := parseKeys(file.Keys); err != nil {
		return fmt.Errorf("read %s: %w", t.opts.KeyFile, err)
	}
	if file.Home.Machine != t.home.Machine {
		return fmt.Errorf("%s was written on another machine", t.opts.KeyFile)
	}

	t.keys = file.Keys
	t.home = file.Home
	t.isSaved = true
	t.unconfirmed = file.Home.Addr.IsValid()
	return nil
}

// parseKeys checks stored keys, and derives their public halves.
func parseKeys(keys []ownKey) error {
	shareSlot := len(keys) == Slots && keys[0].Slot == keys[1].Slot
	if len(keys) == 0 || len(keys) > Slots || shareSlot {
		return fmt.Errorf("the %d stored keys are not a valid set for this node", len(keys))
	}

	for i := range keys {
		k := &keys[i]
		key, err := ecdh.X25519().NewPrivateKey(k.Private)
		if err != nil || k.Slot >= Slots {
			return errors.New("a stored key is damaged")
		}
		k.key = key
		k.public = [32]byte(key.PublicKey().Bytes())
	}
	return nil
}

// saveKeys returns when the keys are on the disk. The caller holds mu, here and below.
func (t *Tunnel) saveKeys(keys []ownKey) error {
	if t.opts.KeyFile == "" {
		return nil
	}

	content, err := json.Marshal(keyFile{Format: keyFileFormat, Home: t.home, Keys: keys})
	if err == nil {
		err = atomicfile.Write(t.opts.KeyFile, content)
	}
	if err != nil {
		return fmt.Errorf("save the node's WireGuard keys: %w", err)
	}
	return nil
}

// ensureSaved writes the key file unless it is up to date. A full disk must not end the node's traffic, so an error is only logged.
func (t *Tunnel) ensureSaved() {
	// The file goes with its directory when the state of a former cluster is put aside.
	if _, err := os.Stat(t.opts.KeyFile); t.isSaved && err == nil {
		return
	}

	err := t.saveKeys(t.keys)
	if err != nil && !t.saveFailed {
		t.log.Warn("after a reboot this node will need a leader to reach other nodes", "err", err)
	}
	t.isSaved = err == nil
	t.saveFailed = err != nil
}

// moveHome notes the address at which the tunnel is about to run. Keys from the disk that belong to another address are replaced.
func (t *Tunnel) moveHome(addr netip.Addr) error {
	if addr != t.home.Addr {
		if t.unconfirmed {
			t.log.Warn("generating a new WireGuard key, since the stored one was used at another address", "former", t.home.Addr, "address", addr)
			if err := t.firstKey(); err != nil {
				return err
			}
		}
		t.home.Addr = addr
		t.isSaved = false
	}

	t.unconfirmed = false
	t.ensureSaved()
	return nil
}

func (t *Tunnel) removeKeyFile() error {
	if err := os.Remove(t.opts.KeyFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the node's WireGuard keys: %w", err)
	}
	return nil
}
