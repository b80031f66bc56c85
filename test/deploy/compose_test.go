package deploy

import (
	"fmt"
	"strings"
	"testing"
)

const webFile = `services:
  web:
    image: ${APP}:${TAG:-v1}
    environment: {CRASH: "${CRASH:-}", SICK: "${SICK:-}"}
    ports: ["%d:8080"]
    healthcheck: {test: [CMD, /app, health], interval: 500ms, timeout: 1m, retries: "${SICK:-200}"}
    deploy:
      update_config: {order: start-first, monitor: 1s, failure_action: rollback}
      rollback_config: {order: start-first, monitor: 100ms}
`

// otherFile has a service that does not fail, and has to return too.
const otherFile = `services:
  other:
    image: ${APP}:v1
    environment: {RELEASE: "${RELEASE:-good}"}
    deploy: {replicas: 0}
`

func TestBadVersionsReturn(t *testing.T) {
	for name, c := range map[string]struct {
		env, flags, cause string
		more              []string
	}{
		"crash":   {"CRASH=3", "--env-add CRASH=3", "exit", []string{"exit code: 3", "| cannot open the database"}},
		"sick":    {"SICK=1", "--env-add SICK=1 --health-retries 1", "unhealthy", nil},
		"missing": {"TAG=v9", "--image $APP:v9", "app:v9", nil},
	} {
		t.Run(name, func(t *testing.T) {
			u := newUser(t)
			port := u.port()
			name := fmt.Sprint(name, port) // history outlives a stack, and -count repeats the test
			web, told := name+"_web", append(c.more, "rolled back", c.cause)
			u.write("compose.yaml", fmt.Sprintf(webFile, port))
			u.write("compose.override.yaml", otherFile)
			u.run("skein deploy "+name, 0, "succeeded")
			specs := "skein service inspect -f '{{json .Spec.TaskTemplate.ContainerSpec.Env}} {{.Spec.TaskTemplate.ContainerSpec.Image}}' " + web + " " + name + "_other"
			good, stop := u.run(specs, 0), u.keepAsking(port)

			u.env = append(u.env, c.env, "RELEASE=bad")
			u.run("skein deploy "+name, 2, told...)
			u.run(specs, 0, good)

			u.run("docker stack deploy -c compose.yaml "+name, 0)
			u.run("skein deploy attach "+name, 2, append(told, name+".3")...)
			u.run("docker service inspect -f {{.UpdateStatus.Message}} "+web, 0, c.cause)
			u.run(specs, 0, good)

			u.run("skein service update -q "+c.flags+" "+web, 2, told...)
			u.run(specs, 0, good)
			stop()
			u.run("skein stack rm "+name, 0)
		})
	}
}

func TestPlanApplyRollback(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("built", port)
	u.env = append(u.env, "NAME="+name, "XDG_CACHE_HOME="+t.TempDir())
	u.write("web/Dockerfile", "FROM "+u.image("v1")+"\nCOPY page /page\n")
	u.write("web/page", "first")
	u.write("compose.yaml", fmt.Sprintf(`name: $NAME
services:
  web:
    build: web
    container_name: web
    ports: ["%d:8080"]
    depends_on: {init: {condition: service_completed_successfully}}
    deploy: {mode: global, update_config: {parallelism: 0, monitor: 100ms}}
  init: {image: "${APP}:v1", command: exit 0}
`, port))
	page := u.url(2, port) + "/file/page"
	u.run("skein deploy --strict", 1, "compose.yaml:5: services.web.container_name: ignored", "nothing was changed")
	u.run("skein service inspect ${NAME}_init || skein network inspect ${NAME}_default", 1)
	u.run("skein stack deploy -c compose.yaml --detach=false $NAME", 0, "Creating network "+name+"_default", "Creating service "+name+"_web", "3/3")
	u.awaitPage(page, "first")

	u.write("web/page", "second")
	u.run("skein apply", 1, "no plan")
	u.run("skein plan --verbose", 0, "~ service "+name+"_web", "Image: ", "restart 1 task on")
	u.run("skein apply --prune=false --no-build", 1, "changed")
	u.run("skein stack lock -m holiday $NAME && skein apply", 1, "holiday")
	u.run("skein stack unlock $NAME && skein apply -d -m again && skein deploy attach $NAME", 0, name+".2 succeeded")
	u.awaitPage(page, "second")
	u.run("skein plan", 0, "No changes.")

	u.run("skein deploy attach --format {{.ID}}={{.State}} $NAME", 0, name+".2=succeeded")
	u.run("skein stack diff $NAME 1 2", 0, "~ service "+name+"_web", "Image: ")
	u.run("skein stack rollback --to 1 $NAME", 0, name+".3 succeeded")
	u.awaitPage(page, "first")
	if out := u.run("skein stack history $NAME", 0, "again", "rollback"); strings.Count(out, "succeeded") != 3 {
		t.Errorf("want three good revisions:\n%s", out)
	}
	u.run("skein history $NAME-web", 0, "COPY page")
	u.run("skein stack deploy -c compose.yaml --detach=false --resolve-image changed $NAME", 0, "Updating service "+name+"_web (id: ")
	u.run("skein stack rm $NAME", 0)
}
