package forecast

import (
	"context"
	"time"
)

// Wait lets time pass on the copy, and then runs the cluster until it has nothing more to do at once.
func (c *Cluster) Wait(ctx context.Context, d time.Duration) error {
	c.now = c.now.Add(d)
	return c.Settle(ctx, nil)
}
