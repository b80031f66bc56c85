package deploy

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// answeringApp deploys a stack whose next version answers with the status in $STATUS.
func answeringApp(t *testing.T, name, host string) *user {
	u := newUser(t)
	u.write("compose.yaml", `
services:
  web:
    image: ${APP}:v1
    environment: [STATUS]
    routes: [{host: "`+host+`", port: 8080, https: "off"}]
    x-skein: {compare-answers: "${COMPARE:-on}"}
    deploy: {update_config: {monitor: 1s}}
`)
	u.run("STATUS=200 skein deploy "+name, 0)
	u.awaitByRoute(strings.Replace(host, "*", "www", 1), "status 200")
	return u
}

func TestDeployThatFailsItsClientsIsRolledBack(t *testing.T) {
	u := answeringApp(t, "visited", "*.visited.test") // a wildcard gets no test requests
	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			u.byRoute(1, "www.visited.test")
		}
	})
	u.await("skein route inspect -f '{{gt .Traffic.Total.Requests 10}}' '*.visited.test'", "true")
	u.run("STATUS=500 skein deploy visited", 2)
	u.awaitByRoute("www.visited.test", "status 200")
	u.run("skein stack rm visited", 0)
}

func TestDeployThatFailsTestRequestsIsRolledBack(t *testing.T) {
	u := answeringApp(t, "unvisited", "unvisited.test")
	u.run("STATUS=500 skein deploy unvisited", 2)
	u.awaitByRoute("unvisited.test", "status 200")
	u.run("STATUS=500 COMPARE=off skein deploy unvisited", 0)
	u.awaitByRoute("unvisited.test", "status 500")
	u.run("skein stack rm unvisited", 0)
}

func TestFirstDeployBehindAnAllowlistNeedsAWorkingRoute(t *testing.T) {
	u := newUser(t)
	u.write("compose.yaml", `
services:
  web:
    image: ${APP}:v1
    environment: [STATUS]
    routes: [{host: guarded.test, port: 8080, https: always, allow: 198.51.100.0/24}]
    deploy: {update_config: {monitor: 1s}}
`)
	u.run("STATUS=500 skein deploy --quiet guarded", 1, "GET guarded.test/ gets 500", "skein why guarded_web")
	u.run("skein why guarded_web", 1, "a test request for guarded.test got 500")
	u.run("STATUS=200 skein deploy guarded", 0, "succeeded")
	u.awaitByRoute("guarded.test", "status 403")
	u.run("STATUS=500 skein deploy guarded", 2)
	u.run("skein stack rm guarded", 0)
}
