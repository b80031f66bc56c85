package deploy

import (
	"context"
	"sync"
	"testing"
	"time"
)

// answeringApp deploys a stack whose next version answers with the status in $STATUS.
func answeringApp(t *testing.T, name, routeOptions string) *user {
	u := newUser(t)
	u.write("compose.yaml", `
services:
  web:
    image: ${APP}:v1
    environment: [STATUS]
    routes: [{host: `+name+`.test, port: 8080, https: "off"`+routeOptions+`}]
    x-skein: {compare-answers: "${COMPARE:-on}"}
    deploy: {update_config: {monitor: 1s}}
`)
	u.run("STATUS=200 skein deploy "+name, 0)
	u.awaitByRoute(name+".test", "status 200")
	return u
}

func TestDeployThatFailsItsClientsIsRolledBack(t *testing.T) {
	u := answeringApp(t, "visited", ", allow: 0.0.0.0/0") // an allowlist keeps test requests away
	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			u.byRoute(1, "visited.test")
		}
	})
	u.await("skein route inspect -f '{{gt .Traffic.Total.Requests 10}}' visited.test", "true")
	u.run("STATUS=500 skein deploy visited", 2)
	u.awaitByRoute("visited.test", "status 200")
	u.run("skein stack rm visited", 0)
}

func TestDeployThatFailsTestRequestsIsRolledBack(t *testing.T) {
	u := answeringApp(t, "unvisited", "")
	u.run("STATUS=500 skein deploy unvisited", 2)
	u.awaitByRoute("unvisited.test", "status 200")
	u.run("STATUS=500 COMPARE=off skein deploy unvisited", 0)
	u.awaitByRoute("unvisited.test", "status 500")
	u.run("skein stack rm unvisited", 0)
}
