package versions

import (
	"time"

	"skein/manager/store"
)

// Rotation is a version of a secret or config that was made outside any deploy.
type Rotation struct {
	Kind, Name string
	Version    uint64
	Author     string
	Time       time.Time
}

// Rotate is Put for "secret update" and "config update".
func Rotate(tx store.WriteTx, id string, data []byte, author string, now time.Time) (uint64, error) {
	return put(tx, id, data, version{Created: now.UTC(), Author: author, Rotation: true})
}

// Rotations lists those of the versions that a secret or config still keeps, the oldest first.
func Rotations(tx store.ReadTx, id string) (list []Rotation) {
	d := tx.Dependency(id)
	if d == nil {
		return nil
	}
	for _, v := range historyOf(tx, id).Versions {
		if v.Rotation {
			list = append(list, Rotation{Kind: d.Kind, Name: d.Name, Version: v.Number, Author: v.Author, Time: v.Created})
		}
	}
	return list
}
