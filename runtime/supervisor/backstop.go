package supervisor

import (
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// backstopDelay lets a working supervisor act first, so that the exit has its cause. It is well within the margin of the shortest lease.
const backstopDelay = time.Second

// setBackstop has the client, too, kill a container at its deadline; 0: never. The managers give its volume to another node when the
// lease has ended, whether or not the supervisor was stalled at that moment.
func (c *client) setBackstop(id string, uptime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if earlier := c.backstops[id]; earlier != nil {
		earlier.Stop()
		delete(c.backstops, id)
	}
	if uptime == 0 {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(max(0, uptime-Uptime())+backstopDelay, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.backstops[id] == timer {
			delete(c.backstops, id)
			c.kept.kill(id)
		}
	})
	c.backstops[id] = timer
}

// kill ends the first process of a container by its kept handle.
func (k *keeping) kill(id string) {
	key := keptKey{id: id}
	for _, p := range []*keptProcess{k.m[key], k.old[key]} {
		if p == nil {
			continue
		}
		if i := strings.IndexByte(p.parts, partHandle); i >= 0 {
			_ = unix.PidfdSendSignal(p.fds[i], unix.SIGKILL, nil, 0) // It may have ended already.
		}
	}
}
