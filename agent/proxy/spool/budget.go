package spool

import "sync"

// budget counts what each service has taken of one resource. The limit comes with each call, since that of the disk follows its free space.
type budget struct {
	mu        sync.Mutex
	total     int64
	byService map[string]int64
}

// shareOf returns what one service may take of a limit.
func shareOf(limit int64) int64 { return limit / 2 }

// take takes all of the amount or nothing.
func (b *budget) take(service string, amount, limit int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if amount > b.roomLocked(service, limit) {
		return false
	}

	if b.byService == nil {
		b.byService = map[string]int64{}
	}
	b.byService[service] += amount
	b.total += amount
	return true
}

func (b *budget) giveBack(service string, amount int64) {
	if amount == 0 {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.total -= amount
	b.byService[service] -= amount
	if b.byService[service] == 0 {
		delete(b.byService, service)
	}
}

func (b *budget) room(service string, limit int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.roomLocked(service, limit)
}

func (b *budget) roomLocked(service string, limit int64) int64 {
	return min(limit-b.total, shareOf(limit)-b.byService[service])
}

func (b *budget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total
}
