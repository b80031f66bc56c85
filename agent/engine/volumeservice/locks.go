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
	names := sortedNames(volumes)
	for _, name := range names {
		l.mu.Lock()
		v := l.join(name)
		l.mu.Unlock()
		v.Lock()
	}
	return func() { l.unlock(names) }
}

// tryLock is lock for a caller that must not wait.
func (l *volumeLocks) tryLock(volumes []record.Volume) (unlock func(), ok bool) {
	names := sortedNames(volumes)
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(names, func(name string) bool { return l.held[name] != nil }) {
		return nil, false
	}
	for _, name := range names {
		l.join(name).Lock()
	}
	return func() { l.unlock(names) }, true
}

// sortedNames gives one order to all, so that nobody waits for somebody who waits for them.
func sortedNames(volumes []record.Volume) (names []string) {
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// join counts a further user of a lock. l.mu is held.
func (l *volumeLocks) join(name string) *volumeLock {
	if l.held == nil {
		l.held = map[string]*volumeLock{}
	}
	if l.held[name] == nil {
		l.held[name] = &volumeLock{}
	}
	l.held[name].users++
	return l.held[name]
}

func (l *volumeLocks) unlock(names []string) {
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
