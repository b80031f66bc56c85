package deploy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
)

const turnRoute = "GET /skein/stacks/{id}/turn"

func (c *cluster) wantTurn(query string, want project.Turn) {
	c.Helper()
	if !strings.Contains(query, "waited") {
		query += "&waited=0s"
	}
	if got := ask[project.Turn](c, turnRoute, "shop?key="+query, nil); got != want {
		c.Fatalf("%s: %+v, want %+v", query, got, want)
	}
}

func TestTurnsComeInOrder(t *testing.T) {
	inCluster(t, func(c *cluster) {
		at := func(ahead int, busy bool) project.Turn {
			return project.Turn{Ahead: ahead, Latest: "shop.1", Busy: busy}
		}
		first := c.apply(shop(app("web", "v1")))
		c.wantTurn("a", at(0, true))
		c.wantTurn("b", at(1, true))
		c.wantTurn("c", at(2, true))
		if other := ask[project.Turn](c, turnRoute, "blog?key=d&waited=0s", nil); !other.Come() {
			c.Fatalf("another stack waits: %+v", other)
		}
		c.await(first, project.Succeeded)
		c.wantTurn("b&wait", at(1, false))
		c.wantTurn("a", at(0, false))

		began := time.Now()
		time.AfterFunc(time.Second, func() { _, _ = c.call(turnRoute, "shop?key=a&waited=0s&leave", nil) })
		if c.wantTurn("b&wait", at(0, false)); time.Since(began) != time.Second {
			c.Fatalf("the turn came after %v, want it when the first leaves", time.Since(began))
		}
		for time.Since(began) < turnLease-turnWait { // b is killed
			c.wantTurn("c&wait", at(1, false))
		}
		time.Sleep(2 * turnWait)
		c.wantTurn("c", at(0, false))
	})
}

func TestTheNextLeaderKeepsTheOrder(t *testing.T) {
	inCluster(t, func(c *cluster) {
		d := c.apply(shop(app("web", "hang")))
		c.resign()
		c.elect()
		c.wantTurn("late&waited=1m", project.Turn{Latest: d.ID, Busy: true})
		c.wantTurn("early&waited=2m", project.Turn{Latest: d.ID, Busy: true})
		c.wantTurn("late&waited=1m", project.Turn{Ahead: 1, Latest: d.ID, Busy: true})
		c.must(c.call("POST /skein/deploys/{id}/cancel", d.ID, nil))
		c.wantTurn("early&wait", project.Turn{Latest: d.ID})
		c.wantTurn("earliest&waited=3m", project.Turn{Ahead: 1, Latest: d.ID}) // the other may be building already
	})
}

func TestRefusedTurns(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		c.must(c.call(post+"lock", "shop", project.Lock{Message: "sale"}))
		for i := range maxWaiters {
			c.must(c.call(turnRoute, fmt.Sprint("blog?waited=0s&key=", i), nil))
		}
		for ref, want := range map[string]string{"shop?waited=0s&key=a": "is locked", "wiki?waited=0s&key=a": "100 deploys", "blog?key=1": "waited", "blog?waited=1s": "key"} {
			if _, err := c.call(turnRoute, ref, nil); !strings.Contains(fmt.Sprint(err), want) {
				c.Errorf("%s: %v, want %q", ref, err, want)
			}
		}
	})
}
