package volumeservice

import (
	"slices"
	"sync"

	"skein/agent/engine/record"
)

// volumeLocks is a lock for each volume. The zero value is ready.
type volumeLocks struct {
	mu   sync.Mutex
	held map[string]*volumeLock // by name
}

type volumeLock struct {
	sync.Mutex
	users int // who has it, or waits for it
}

// lock waits until nobody else has one of the volumes locked.
func (l *volumeLocks) lock(volumes []record.Volume) (unlock func()) {
	var names []string
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	slices.Sort(names) // one order for all, so that nobody waits for somebody who waits for them
	names = slices.Compact(names)
	for _, name := range names {
		l.mu.Lock()
		if l.held == nil {
			l.held = map[string]*volumeLock{}
		}
		v := l.held[name]
		if v == nil {
			v = &volumeLock{}
			l.held[name] = v
		}
		v.users++
		l.mu.Unlock()
		v.Lock()
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, name := range names {
			v := l.held[name]
			v.Unlock()
			if v.users--; v.users == 0 {
				delete(l.held, name)
			}
		}
	}
}
