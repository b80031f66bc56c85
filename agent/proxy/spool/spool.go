// Package spool keeps the bodies of requests until a task takes them: small ones in memory, the others in files without a name.
//
// A body from Begin is charged for the bytes that have arrived, and one from Reserve for its whole length.
// No service gets more than half of any limit.
package spool

import (
	"errors"
	"sync/atomic"
)

// SmallBody is the size up to which a body may stay in memory.
const SmallBody = 64 << 10

// The limits of a node.
const (
	MaxMemory = 32 << 20
	MaxDisk   = 4 << 30
	// MaxFiles also bounds the threads that a hanging disk can block.
	MaxFiles = 4096
)

// The reasons why a body is refused. Any other error is the disk's.
var (
	ErrTooLarge = errors.New("the body can never fit")
	ErrNoRoom   = errors.New("other uploads have taken the room, or the disk is almost full")
)

// Config of a Spool.
type Config struct {
	Dir     string // is made when it is needed, and belongs to the spool alone
	Reserve int64  // the daemon's disk reserve

	// The limits for all bodies together.
	Memory, Disk, Files int64
}

// Spool has the bodies of one node.
type Spool struct {
	cfg                 Config
	memory, disk, files budget

	writing atomic.Int64 // bytes that the file system may not count yet
	measure func(dir string) (diskSpace, error)
}

// New returns an empty spool, and deletes what a crash has left.
func New(cfg Config) *Spool {
	s := &Spool{cfg: cfg, measure: measureDisk}
	s.sweep()
	return s
}

// Usage is what all bodies take.
type Usage struct{ Memory, Disk, Files int64 }

// Usage is zero when all bodies are closed.
func (s *Spool) Usage() Usage {
	return Usage{Memory: s.memory.used(), Disk: s.disk.used(), Files: s.files.used()}
}

// Begin returns an empty body, which the caller must close. announced is its length, or negative if that is unknown. It reserves
// nothing, and only spares the client an upload that would be refused at its end.
func (s *Spool) Begin(service string, announced int64) (*Body, error) {
	if announced > SmallBody {
		if err := s.checkAnnounced(service, announced); err != nil {
			return nil, err
		}
	}
	return &Body{spool: s, service: service}, nil
}
