package deploy

import (
	"bytes"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/dispatcher"
	"skein/manager/feature/deploy/ledger"
)

func TestALongHoldIsNamed(t *testing.T) {
	for _, tt := range []struct {
		name        string
		since, held time.Duration
		options     []option
		want        bool
	}{
		{name: "long", since: time.Second, held: 6 * time.Second, want: true},
		{name: "short", since: time.Second, held: 5 * time.Second},
		{name: "before the deploy", since: -time.Minute, held: 6 * time.Second},
		{name: "chosen", since: time.Second, held: 6 * time.Second, options: []option{with(`"Labels":{"skein.hold.timeout":"30s"}`)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("search", "v1")), project.Succeeded)

				c.mu.Lock()
				c.lastHold = dispatcher.HeldConnections{Since: time.Now().Add(tt.since), For: tt.held}
				c.mu.Unlock()

				d := c.deploy(shop(app("search", "v2", tt.options...)), project.Succeeded)
				if got := bytes.Contains(ledger.Encode(d.Events), []byte("Requests to shop_search waited up to")); got != tt.want {
					c.Errorf("the wait is named: %t, want %t", got, tt.want)
				}
			})
		})
	}
}
