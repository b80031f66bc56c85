package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Like the members of etcd, each task is healthy only while it reaches the others, which are not healthy before that either.
func TestPeersFindEachOtherBeforeTheyAreHealthy(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("peers", u.port())
	u.write("compose.yaml", `x-check: &check
  test: [CMD, /app, get, "http://slot-1:8080/", "http://slot-2:8080/", "http://vip:8080/", "http://direct:8080/"]
  interval: 500ms
  timeout: 10s
  retries: 1000
services:
  slots:
    image: "${APP}:v1"
    hostname: "slot-{{.Task.Slot}}"
    healthcheck: *check
    deploy: {replicas: 2, update_config: {monitor: 100ms}}
  vip:
    image: "${APP}:v1"
    healthcheck: *check
    deploy: {update_config: {monitor: 100ms}}
  direct:
    image: "${APP}:v1"
    healthcheck: *check
    deploy: {endpoint_mode: dnsrr, update_config: {monitor: 100ms}}
`)
	u.run("skein deploy "+name, 0)
	u.run("skein stack rm "+name, 0)
}

func TestReplicasOutliveTheirCache(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("cached", port)
	u.write("compose.yaml", fmt.Sprintf(`services:
  cache:
    image: "${APP}:v1"
    deploy: {update_config: {monitor: 100ms}}
  web:
    image: "${APP}:v1"
    healthcheck: {test: [CMD, /app, get, "http://cache:8080/"], interval: 1s, timeout: 5s, retries: 8, start_period: 10m}
    ports: ["%d:8080"]
    deploy: {replicas: 4, update_config: {order: start-first, monitor: 100ms}}
`, port))
	u.run("skein deploy "+name, 0)
	listTasks := "skein service ps -q -f desired-state=running " + name + "_web"
	before := strings.Fields(u.run(listTasks, 0))
	stopAsking := u.keepAsking(port)

	u.run("skein service scale -d "+name+"_cache=0", 0)
	u.eventually("all four are unhealthy, and one replacement is tried", func() (bool, string) {
		out, _ := u.try("skein service ps --no-trunc --format '{{.Name}} {{.Error}}' " + name + "_web")
		return strings.Count(out, "unhealthy") == 4 && strings.Count(out, name+"_web") == 5, out
	})
	u.eventually("why names the cause", func() (bool, string) {
		out, code := u.try("skein why " + name + "_web")
		return code == 1 && containsAll(out, []string{"degraded", "4 of 4 replicas fail their health check"}), out
	})
	u.run(listTasks, 0, before...)

	// A deploy that cures nothing must get its verdict, or it would keep the next one out.
	u.write("vain.yaml", "services: {cache: {deploy: {replicas: 0}}, web: {environment: [TRY=2]}}")
	u.run("skein deploy -f compose.yaml -f vain.yaml --timeout 3s "+name, 2, "rolled back")
	if env := u.run("skein service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Env}} "+name+"_web", 0); strings.Contains(env, "TRY=2") {
		t.Errorf("the service keeps the environment of the deploy that was rolled back: %s", env)
	}
	u.run(listTasks, 0, before...)

	u.run("skein service scale -d "+name+"_cache=1", 0)
	u.eventually("four tasks run, and are healthy", func() (bool, string) {
		out, _ := u.try("skein service ps -f desired-state=running --format '[{{.Error}}]' " + name + "_web")
		return out == "[]\n[]\n[]\n[]", out
	})
	stopAsking()
	// A replacement may be healthy before the task beside it, but none is tried once half of the replicas are.
	after := u.run(listTasks, 0)
	if gone := slices.DeleteFunc(before, func(id string) bool { return strings.Contains(after, id) }); len(gone) > 2 {
		t.Errorf("tasks %v were replaced although they recovered", gone)
	}
	u.run("skein stack rm "+name, 0)
}
