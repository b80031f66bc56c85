// This file has Go's garbage collector run sooner while layers are unpacked.

package image

import (
	"runtime/debug"
	"sync"
)

// collection is shared by all stores: the garbage collector is the process's.
var collection struct {
	sync.Mutex
	users   int
	percent int // GOGC without users
}

// collectSooner halves GOGC until all callers have called done. The collector counts a decompressor's window as live data and would allow as much
// garbage again. A pull makes little garbage for its time, so more collections cost it next to nothing.
func collectSooner() (done func()) {
	collection.Lock()
	defer collection.Unlock()
	if collection.users++; collection.users == 1 {
		collection.percent = debug.SetGCPercent(-1)
		debug.SetGCPercent(collection.percent >> 1) // off, which is -1, stays off
	}
	return func() {
		collection.Lock()
		defer collection.Unlock()
		if collection.users--; collection.users == 0 {
			debug.SetGCPercent(collection.percent)
		}
	}
}
