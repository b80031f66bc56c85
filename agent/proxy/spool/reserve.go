package spool

import "errors"

// This file has the bodies that get all their room at the start. Their caller can stream them instead, so they take less than the others.

// ErrInMemory says that a body in a file would take the memory that apps need.
var ErrInMemory = errors.New("the directory is on a file system in memory")

// Reserve returns an empty body with room for exactly that many bytes, which the caller must close.
// If a write fails, the body stays open, and yields what the earlier writes have stored.
//
// A header alone takes room here, so Begin must be called on another Spool.
func (s *Spool) Reserve(service string, size int64) (*Body, error) {
	body := &Body{spool: s, service: service, isReserved: true}
	if size <= SmallBody && body.growMemory(int(size)) {
		return body, nil
	}

	if err := body.reserveFile(size); err != nil {
		body.Close()
		return nil, err
	}
	return body, nil
}

func (b *Body) reserveFile(size int64) error {
	s := b.spool
	space, err := s.measure(s.cfg.Dir)
	switch {
	case err != nil:
		return err
	case space.isInMemory:
		return ErrInMemory
	case space.lacksInodes:
		return ErrNoRoom
	}

	// The other half is left to databases, and to the bodies that cannot be streamed.
	limit := min(s.cfg.Disk, s.beyondReserve(space)/2)
	if !s.disk.take(b.service, size, limit) {
		return ErrNoRoom
	}
	b.onDisk = size

	b.file, err = s.newFile(b.service)
	return err
}

// storeReserved looks at the free space each time, since other programs know nothing of the reservation.
func (b *Body) storeReserved(p []byte) error {
	room := b.onDisk + int64(cap(b.memory)) - b.size
	if int64(len(p)) > room {
		return ErrTooLarge
	}

	if b.file == nil {
		b.memory = append(b.memory, p...)
		return nil
	}

	space, err := b.spool.measure(b.spool.cfg.Dir)
	if err != nil {
		return err
	}
	if int64(len(p)) > b.spool.beyondReserve(space) {
		return ErrNoRoom
	}

	_, err = b.file.WriteAt(p, b.size)
	return err
}
