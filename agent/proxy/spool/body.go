package spool

import (
	"io"
	"os"
	"sync"
)

// Body is written to its end, and then read once. It may be closed at any time, by any goroutine.
type Body struct {
	spool   *Spool
	service string

	isReserved bool // it has had all its room from the start

	mu         sync.Mutex
	memory     []byte   // is charged by its capacity
	file       *os.File // nil while the body is in memory
	onDisk     int64    // bytes that are charged for the file
	size, read int64
	closed     bool
}

// Write appends to the body. An error closes one from Begin, so that other uploads get its room at once.
func (b *Body) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.closed {
		return 0, os.ErrClosed
	}
	if err := b.store(p); err != nil {
		if !b.isReserved {
			b.free()
		}
		return 0, err
	}

	b.size += int64(len(p))
	return len(p), nil
}

func (b *Body) store(p []byte) error {
	if b.isReserved {
		return b.storeReserved(p)
	}

	if b.file == nil && b.growMemory(len(b.memory)+len(p)) {
		b.memory = append(b.memory, p...)
		return nil
	}

	if len(b.memory) > 0 {
		if err := b.appendToFile(b.memory); err != nil {
			return err
		}
		b.freeMemory()
	}
	return b.appendToFile(p)
}

// growMemory reports whether the body may stay in memory with that size.
func (b *Body) growMemory(size int) bool {
	if size <= cap(b.memory) {
		return true
	}
	if size > SmallBody {
		return false
	}

	capacity := min(max(size, 2*cap(b.memory)), SmallBody)
	if !b.spool.memory.take(b.service, int64(capacity-cap(b.memory)), b.spool.cfg.Memory) {
		return false
	}
	b.memory = append(make([]byte, 0, capacity), b.memory...)
	return true
}

// Size returns the bytes that were written.
func (b *Body) Size() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// Read returns io.EOF with the last bytes, and closes the body then: the response may take much longer.
func (b *Body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.closed {
		return 0, os.ErrClosed
	}

	p = p[:min(int64(len(p)), b.size-b.read)]
	if err := b.load(p); err != nil {
		return 0, err
	}

	b.read += int64(len(p))
	if b.read < b.size {
		return len(p), nil
	}
	b.free()
	return len(p), io.EOF
}

func (b *Body) load(p []byte) error {
	if b.file == nil {
		copy(p, b.memory[b.read:])
		return nil
	}

	_, err := b.file.ReadAt(p, b.read)
	if err == io.EOF {
		return io.ErrUnexpectedEOF // a part must not pass for the whole
	}
	return err
}

// Close frees the body's room. It never fails, and may be called again.
func (b *Body) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.free()
	return nil
}

func (b *Body) free() {
	b.closed = true
	b.freeMemory()

	// Closing a large file is slow, and all other uploads would meet the bound meanwhile. The free space is checked apart from this.
	b.spool.disk.giveBack(b.service, b.onDisk)
	b.onDisk = 0

	if b.file != nil {
		b.file.Close()
		b.file = nil
		b.spool.files.giveBack(b.service, 1)
	}
}

func (b *Body) freeMemory() {
	b.spool.memory.giveBack(b.service, int64(cap(b.memory)))
	b.memory = nil
}
