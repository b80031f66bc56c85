package deploy

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// visitByRoute posts to an address through the first node, one request after the other, until stop.
func (u *user) visitByRoute(address string) (stop func()) {
	ctx, cancel := context.WithCancel(u.t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			u.byRoute(0, address)
		}
	})
	return func() {
		cancel()
		client.Wait()
	}
}

func TestSickReplicaIsAvoidedAndNamed(t *testing.T) {
	u := newUser(t)
	u.run("skein service create -d --name uneven --replicas 4 -e 'SLOT={{.Task.Slot}}' --route uneven.test:8080,https=off $APP:v1", 0)
	t.Cleanup(func() { u.try("skein service rm uneven") })
	answers := map[string]bool{}
	u.eventually("all replicas answer", func() (bool, string) {
		if got := u.byRoute(0, "uneven.test/slot"); strings.HasPrefix(got, "status 200") {
			answers[got] = true
		}
		return len(answers) == 4, fmt.Sprint(answers)
	})

	// The hanging replica sends a header first, so that no clock has to tell it from a slow one.
	var hanging []*http.Response
	for range 120 {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, u.url(0, 80)+"/slot?hang=3", nil)
		req.Host = "uneven.test"
		resp, err := routeClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode == http.StatusAccepted {
			hanging = append(hanging, resp)
		} else {
			resp.Body.Close()
		}
	}
	if len(hanging) > 10 {
		t.Errorf("%d of 120 requests went to the hanging replica", len(hanging))
	}
	for _, resp := range hanging {
		resp.Body.Close()
	}

	defer u.visitByRoute("uneven.test/slot?fail=2")()
	u.await("skein why uneven --filter check=ejected; [ $? = 1 ]", "uneven.2 on ")
}

func TestEjectionHidesNoBadVersion(t *testing.T) {
	u := newUser(t)
	u.write("compose.yaml", `
services:
  web:
    image: ${APP}:v1
    environment: [FAILING_SLOT, "SLOT={{.Task.Slot}}"]
    routes: [{host: halfbad.test, port: 8080, https: "off"}]
    deploy: {replicas: 2, update_config: {monitor: "${MONITOR}", parallelism: 2}}
`)
	u.run("MONITOR=1s FAILING_SLOT=none skein deploy halfbad", 0)
	defer u.visitByRoute("halfbad.test/slot")()
	u.await("skein route inspect -f '{{gt .Traffic.Total.Requests 50}}' halfbad.test", "true")
	// On a slow machine the doubt may outlast the deploy's patience. It must never pass in silence.
	out, code := u.try("MONITOR=12s FAILING_SLOT=1 skein deploy halfbad")
	failsWithoutRollback := code == 1 && strings.Contains(out, "requests keep failing")
	if code != 2 && !failsWithoutRollback && !strings.Contains(out, "failed during this change") {
		t.Errorf("a version of which one task in two fails ends with %d:\n%s", code, out)
	}
	u.run("skein stack rm halfbad", 0)
}
