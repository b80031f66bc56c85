package volumeservice

import (
	"sync"
	"testing"

	"skein/agent/engine/record"
)

func TestLocksAreForgotten(t *testing.T) {
	var l volumeLocks
	unlock := l.lock([]record.Volume{{Name: "large"}})
	var waiter sync.WaitGroup
	waiter.Go(func() { l.lock([]record.Volume{{Name: "other"}, {Name: "large"}, {Name: "other"}})() })
	l.lock([]record.Volume{{Name: "small"}})()
	unlock()
	waiter.Wait()
	if len(l.held) != 0 {
		t.Errorf("locks are left: %v", l.held)
	}
}
