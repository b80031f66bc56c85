package unread

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// handoverTime is how long data may have arrived before its handler starts, or before its reader wakes, on a very busy node.
const handoverTime = 5 * time.Second

// Conn is the account of one connection.
type Conn struct {
	Budget *Budget

	charged atomic.Int64 // its part of the budget; written under mu

	mu       sync.Mutex
	bodies   []*Body // the oldest first
	received int64   // in all
	balance  int64   // received, and neither yielded by a body nor written off

	// What was received in the last two periods of handoverTime.
	periodBegan            time.Time
	thisPeriod, lastPeriod int64
}

// Receive counts bytes that were read from the socket.
func (c *Conn) Receive(bytes int) {
	n := int64(bytes)
	c.Budget.countReceived(n)
	c.update(func() {
		c.received += n
		c.balance += n
		c.thisPeriod += n

		// The bytes may be for any of the bodies.
		for _, body := range c.bodies {
			if !body.awaitsData {
				body.setMayHold(body.mayHold + n)
			}
		}
	})
}

// update makes a change under the lock, and charges the result.
func (c *Conn) update(change func()) {
	c.mu.Lock()
	c.advancePeriod()
	change()
	hasGrown := c.settle()
	c.mu.Unlock()

	if hasGrown {
		c.Budget.enforce()
	}
}

func (c *Conn) advancePeriod() {
	age := time.Since(c.periodBegan)
	if age < handoverTime {
		return
	}

	c.lastPeriod = c.thisPeriod
	if age >= 2*handoverTime {
		c.lastPeriod = 0
	}
	c.thisPeriod = 0
	c.periodBegan = time.Now()
}

// recent returns the bytes that may be for a handler or a reader that has yet to run.
func (c *Conn) recent() int64 { return c.thisPeriod + c.lastPeriod }

// settle brings the connection's part of the budget up to date.
func (c *Conn) settle() (hasGrown bool) {
	var inAll, inUnread int64
	for _, body := range c.bodies {
		inAll += body.mayHold
		if !body.awaitsData {
			inUnread += body.mayHold
		}
	}

	// What no body can hold was headers, framing or discarded data. It must not add up on a connection that lasts for days.
	c.balance = max(0, min(c.balance, inAll+c.recent()))

	growth := min(c.balance, inUnread) - c.charged.Load()
	if growth != 0 {
		c.charged.Add(growth)
		c.Budget.held.Add(growth)
	}
	return growth > 0
}

// takeLargest marks a body as dropped, or returns nil. Among equals it takes the newest, on which the least work was spent.
func (c *Conn) takeLargest() *Body {
	c.mu.Lock()
	defer c.mu.Unlock()

	var largest *Body
	var most int64
	for _, body := range slices.Backward(c.bodies) {
		if !body.awaitsData && body.mayHold > most {
			largest = body
			most = body.mayHold
		}
	}
	if largest == nil {
		return nil
	}

	largest.isDropped.Store(true)
	c.Budget.garbage.Add(min(most, c.balance))
	c.remove(largest)
	c.settle()
	return largest
}

func (c *Conn) remove(body *Body) {
	c.bodies = slices.DeleteFunc(c.bodies, func(other *Body) bool { return other == body })
}
