package record

import (
	"crypto/rand"
	"encoding/hex"
)

// NewID returns a random id of 64 hex digits, for a container, an exec or an anonymous volume.
func NewID() string {
	var b [32]byte
	if _, err := rand.Read(b[:]); err != nil {
		panic(err) // getrandom(2) does not fail
	}
	return hex.EncodeToString(b[:])
}
