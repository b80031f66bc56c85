package logship

import (
	"encoding/json"
	"os"
	"sync"
	"time"

	"skein/runtime/atomicfile"
)

// saveAfter bounds what is sent twice after a crash.
const saveAfter = time.Second

// cursor is how far a log has been sent. It is a time, not an offset, since files are rotated and compressed.
type cursor struct {
	Time     time.Time // of the last line
	Count    int       // of the lines with that time: those of one write share it
	Finished time.Time // the start of the last run, if all of that is sent

	path    string
	mu      sync.Mutex
	pending *time.Timer // of the next save
}

// loadCursor starts at the beginning when the file is missing or damaged.
func loadCursor(path string) *cursor {
	c := &cursor{path: path}
	if b, err := os.ReadFile(path); err != nil || json.Unmarshal(b, c) != nil {
		return &cursor{path: path}
	}
	return c
}

// skipper returns a function that reports, for the lines of the log in order, whether each was sent before. Once past the cursor it skips
// nothing, even if the clock was set back.
func (c *cursor) skipper() func(time.Time) bool {
	last, left := c.Time, c.Count
	return func(t time.Time) bool {
		if left == 0 || t.After(last) {
			left = 0
			return false
		}
		if t.Equal(last) {
			left--
		}
		return true
	}
}

func (c *cursor) advance(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !t.Equal(c.Time) {
		c.Time, c.Count = t, 0
	}
	c.Count++
	if c.pending == nil {
		c.pending = time.AfterFunc(saveAfter, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.pending != nil {
				_ = c.save() // a full disk must not stop the sending; close reports it
			}
		})
	}
}

func (c *cursor) close(finished time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Finished = finished
	return c.save()
}

func (c *cursor) save() error {
	if c.pending != nil {
		c.pending.Stop()
		c.pending = nil
	}
	b, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return atomicfile.WriteVolatile(c.path, b, 0o600)
}
