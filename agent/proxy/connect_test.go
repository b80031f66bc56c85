package proxy

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"
)

// silentTask is on node 2, and answers no SYN: its queue is full.
func (r *rig) silentTask(service, id string) {
	r.must(unix.Listen(r.closedTask("none", id), 0))
	e := proto.CloneOf(r.mesh.Endpoints.Get(id))
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", e.RoutePorts[0]))
	r.must(err)
	r.t.Cleanup(func() { c.Close() })
	e.ServiceId, e.NodeIndex = service, 2
	r.mesh.Endpoints = r.mesh.Endpoints.With(id, e)
	r.apply()
}

// Without retries and without a hold, only the detour saves a request.
func TestSlowConnectGoesElsewhere(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test retries=0 hold=0s", nil)
	r.silentTask("web", "dead1")
	r.silentTask("web", "dead2")
	r.task("web", "alive", 1, nil)
	for range 6 {
		r.want(r.ask("http://shop.test/", strings.NewReader("order")), "200 alive / order")
	}
	if r.builder.peers[2].slowAt.Load() == nil {
		t.Error("no request has tried the dead node")
	}
}

func TestARequestThatCouldNotBeSentIsHeld(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test retries=0 hold=5m", nil)
	r.silentTask("web", "paused")
	r.table.Load().find("shop.test", "/").rotation.Load().rest.backends[0].reached.Store(true) // It is not starting.

	answer := r.post("http://shop.test/")
	r.await("a connection that times out", func() bool {
		return r.table.Load().find("shop.test", "/").rotation.Load().rest.backends[0].failing()
	})
	r.await("the hold", func() bool { return r.traffic("web").held.Load() > 0 || len(answer) > 0 })

	r.task("web", "next", 1, nil)
	r.want(<-answer, "200 next / order")
}
