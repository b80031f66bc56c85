package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// onTerminal has a line run with a terminal, on which an answer is typed.
func onTerminal(answer, line string) string {
	return fmt.Sprintf("echo %s | script -qec '%s' /dev/null", answer, line)
}

func TestRemovalByPrefix(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("prefix", u.port())
	for kind, create := range map[string]string{
		"service":          "skein service create -d -q --no-resolve-image --replicas 0 --name $NAME $APP:v1",
		"secret":           "echo x | skein secret create $NAME -",
		"config":           "echo x | skein config create $NAME -",
		"network":          "skein network create -d overlay $NAME",
		"container":        "skein create -q --name $NAME $APP:v1",
		"image":            "tar c /dev/null 2>/dev/null | skein import - $NAME:1 | cut -d: -f2",
		"swarm join-token": "skein swarm join-token create --ttl 1h --description $NAME >/dev/null 2>&1; skein swarm join-token ls -q --filter description=$NAME",
		"registry token":   "skein registry token create --description $NAME >/dev/null 2>&1; skein registry token ls -q --filter description=$NAME",
	} {
		u.env = append(u.env, "NAME="+name)
		id := u.run("("+create+") 2>/dev/null", 0)
		if len(id) < 10 {
			t.Fatalf("%s: got the id %q", kind, id)
		}
		out := u.run(onTerminal("n", "skein "+kind+" rm "+id[:3]), 1)
		if strings.Contains(out, "ambiguous") || strings.Contains(out, "multiple IDs") || strings.Contains(out, "begins so") {
			u.run("skein "+kind+" rm "+id, 0) // another test's object begins the same
			continue
		}
		if !containsAll(out, []string{name, "Remove it? [y/N]", "nothing was removed"}) {
			t.Errorf("%s: %s", kind, out)
		}
		if kind == "service" {
			u.run(onTerminal("y", "skein service rm "+id[:3]), 0)
			u.run("skein service inspect "+id, 1)
			u.await("skein audit --format '{{.Object}}|{{.Request}}' "+name, name+"|DELETE /services/"+id[:3])
			continue
		}
		u.run("skein "+kind+" rm "+id[:10]+" 2>&1 >stdout", 0, name)
		if kind != "image" && u.run("cat stdout", 0) != id[:10] {
			t.Errorf("%s: the output is not what was typed", kind)
		}
		if !strings.HasSuffix(kind, "token") {
			u.await("! skein " + kind + " inspect " + id)
			u.await("skein audit --format '{{.Request}} {{.Object}}' "+name, "/"+id[:10]+" "+name)
		}
	}
}

func TestTrapsOfDeploy(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("traps", u.port())
	const file = "name: %s\nservices:\n  %s: {image: \"${APP}:v1\", command: [\"\\e[2J\"], environment: {DB_PASSWORD: $PASSWORD}, deploy: {replicas: 0}}\n"
	u.write("compose.yaml", fmt.Sprintf(file, name, "web"))
	u.env = append(u.env, "PASSWORD=hunter1", "NAME="+name, "XDG_CACHE_HOME="+t.TempDir())
	u.run("skein deploy", 0)

	u.env = append(u.env, "PASSWORD=hunter2")
	u.run("skein plan --show-credentials", 0, "hunter1 → hunter2")
	for _, line := range []string{
		"plan --format json", "deploy", "stack diff $NAME", "service history ${NAME}_web", "service history ${NAME}_web --diff 1 2", "deploy rollback",
	} {
		out := u.run("skein "+line, 0, "(hidden")
		if strings.Contains(out, "hunter") {
			t.Errorf("%s shows the password: %s", line, out)
		}
	}
	u.run("skein service history --show-credentials --diff 2 ${NAME}_web", 0, "DB_PASSWORD=hunter2")
	u.run("skein service inspect --pretty ${NAME}_web", 0, "DB_PASSWORD=hunter1", `\x1b[2J`)
	u.run("skein stack history rollback", 1, "there is no deploy")

	u.run("skein deploy status", 1, "name of a new stack", "skein deploy status --allow status")
	u.run("skein plan web", 1, "name of a new stack")
	u.run("skein plan --strict ${NAME}-staging", 0)

	u.run("skein stack deploy -c compose.yaml rollback", 0)
	u.run("skein deploy --no-build rollback --supersede", 0, `a stack is called "rollback"`, "rollback.2 succeeded")
	u.run("skein stack rm rollback $NAME", 0)
}

func TestTheGate(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("gate", u.port())
	u.env = append(u.env, "NAME="+name, "CI=", "XDG_CACHE_HOME="+t.TempDir())
	useVolume := func(volume string) {
		const file = `name: %s
services:
  db:
    image: ${APP}:v1
    volumes: ["%s:/data"]
    # A plan covers its nodes, and other tests change which one is the emptiest.
    deploy: {update_config: {monitor: 1s}, placement: {constraints: [node.role==manager]}}
volumes: {%[2]s: {}}
`
		u.write("compose.yaml", fmt.Sprintf(file, name, volume))
	}
	mounted := "skein service inspect -f '{{(index .Spec.TaskTemplate.ContainerSpec.Mounts 0).Source}}' ${NAME}_db"
	const write = "skein exec ${NAME}_db -- /app write /data/row" // The gate lets an empty volume go.
	useVolume("one")
	u.run("skein deploy && "+write, 0)

	useVolume("two")
	allow := " --allow " + name + "_one"
	u.run("skein deploy --yes", 1, "may start without its data", "Nothing was changed", "skein deploy --yes"+allow)
	u.run("skein deploy --allow ${NAME}_two", 1, allow)
	u.run("skein plan --format json", 1, `"Allow":"`+name+`_one"`)
	u.run("skein stack deploy -c compose.yaml $NAME", 1, "skein stack deploy -c compose.yaml "+name+allow)
	u.run(onTerminal("y", "CI=true skein deploy"), 1, allow)
	u.run(onTerminal("n", "skein deploy --yes"), 1, "Is this meant? [y/N]", "nothing was changed")
	u.run(mounted, 0, name+"_one")

	u.run(onTerminal("y", "skein deploy"), 0, "succeeded")
	u.run("skein deploy", 0, "No changes")

	u.run(write, 0)
	useVolume("three")
	u.run("skein plan --allow ${NAME}_two && skein apply --allow ${NAME}_two", 0, "succeeded")
	u.run("skein rollback $NAME", 0)
	u.run(mounted, 0, name+"_two")
	u.run("skein stack rm -v $NAME", 0)
}
