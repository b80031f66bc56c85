package deploy

import (
	"fmt"
	"testing"
)

func TestWrongPortOfARouteRollsBack(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("port", u.port())
	host := name + ".test"
	const file = `services: {web: {image: "${APP}:%s", environment: {PORT: %d}, routes: [{host: %s, port: %d}], deploy: {update_config: {monitor: 100ms}}}}`
	deploy := func(version string, listens, routed, code int, want ...string) {
		t.Helper()
		u.write("compose.yaml", fmt.Sprintf(file, version, listens, host, routed))
		u.run("skein deploy "+name, code, want...)
		u.awaitByRoute(host, "status 200: v1")
	}
	deploy("v1", 3000, 3000, 0, "http://"+host)
	running := "skein service ps -q -f desired-state=running " + name + "_web"
	first := u.run(running, 0)
	deploy("v2", 3001, 3000, 2, "leads to port 3000, but the task listens on port 3001", host+":3001")
	deploy("v1", 3000, 81, 2, "leads to port 81, but the task listens on port 3000") // replaces no task
	if now := u.run(running, 0); now != first {
		t.Errorf("task %s has replaced the good one, %s", now, first)
	}

	u.run("skein service update --route "+host+":82/new "+name+"_web", 1, "route "+host+"/new leads to port 82")
	u.await("skein route ls -f service="+name+"_web", "does not listen")
	u.run("skein service update --route "+host+":3000/new "+name+"_web", 0)
	u.run("skein stack rm "+name, 0)
}

func TestJobsIgnoreTheImagesHealthCheck(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("check", u.port())
	u.write("Dockerfile", fmt.Sprintf("FROM %s\nHEALTHCHECK --interval=10ms --retries=1 CMD [\"/app\", \"exit\", \"1\"]\n", u.image("v1")))
	u.write("compose.yaml", fmt.Sprintf(`x-job: &job {image: %s, command: [get, "http://web:8080/?sleep=2s"], depends_on: {web: {condition: service_healthy}}}
services:
  web: {image: "${APP}:v1", expose: [8080], routes: [{host: %[1]s.test}], deploy: {update_config: {monitor: 100ms}}}
  hook: {<<: *job, build: ., x-skein: {hook: after}}
  cron: {<<: *job, x-skein: {cron: {schedule: "@yearly"}}}
  setup: {<<: *job, restart: "no"}
  next: {image: "${APP}:v1", depends_on: {setup: {condition: service_completed_successfully}}, deploy: {update_config: {monitor: 100ms}}}
`, name))
	u.run("skein deploy "+name, 0, "succeeded")
	u.run("skein cron run "+name+"_cron", 0)
	u.run("skein stack rm "+name, 0)
}

func TestOnlyReplicaIsReplacedWithoutRefusingConnections(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("only", port)
	// The health check passes before the server listens.
	const file = `services:
  web:
    image: "${APP}:%s"
    environment: {START_SECONDS: %d}
    ports: ["%d:8080"]
    healthcheck: {test: [CMD, /app, exit, "0"], interval: 500ms}
    deploy: {update_config: {order: stop-first, monitor: 2s}}
`
	u.write("compose.yaml", fmt.Sprintf(file, "v1", 0, port))
	u.run("skein deploy "+name, 0)

	stop := u.keepAsking(port)
	u.write("compose.yaml", fmt.Sprintf(file, "v2", 2, port))
	u.run("skein deploy "+name, 0)
	u.awaitPage(u.url(0, port), "v2")
	stop()
	u.run("skein stack rm "+name, 0)
}

func TestDeployWarnsOfAPortThatStaysClosed(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("closed", port)
	u.write("compose.yaml", fmt.Sprintf(`services: {web: {image: "${APP}:v1", ports: ["%d:81"], deploy: {update_config: {monitor: 100ms}}}}`, port))
	u.run("skein deploy --strict "+name, 0, "nothing listens on port 81/tcp")
	u.run("skein stack rm "+name, 0)
}
