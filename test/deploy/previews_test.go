package deploy

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

var previews = flag.Int("previews", 2, "how many idle previews TestIdlePreviews has; the long form has 50")

// visit is the line that asks for a page of a host.
func (u *user) visit(host, path string) string {
	return fmt.Sprintf("curl -sSf --noproxy '*' -H 'Host: %s' %s%s", host, u.url(1, 80), path)
}

const everything = "{ for kind in service network secret config deploy preview route; do skein $kind ls; done; skein volume ls --cluster; skein image ls --cluster; } >all && "

func TestPreview(t *testing.T) {
	u := newUser(t)
	u.write("key", "production's")
	u.write("Dockerfile", "FROM "+u.image("v1")+"\nARG BRANCH\nENV BRANCH=$BRANCH\n")
	u.write("compose.yaml", fmt.Sprintf(`
name: pv
services:
  web:
    image: pv-app
    build: {context: ., args: [BRANCH]}
    routes: [pv.test]
    ports: ["%d:8080"]
    environment: {URL: "https://pv.test/x", MAIL: ann@pv.test}
    secrets: [key]
    volumes: ["data:/data"]
    deploy: {update_config: {monitor: 1s}}
  mark:
    image: pv-app
    command: [write, /data/$BRANCH]
    volumes: ["data:/data"]
    x-skein: {hook: before}
  mask:
    image: pv-app
    command: [write, /data/masked]
    volumes: ["data:/data"]
    profiles: [preview]
    x-skein: {hook: before}
  report:
    image: pv-app
    x-skein: {cron: {schedule: "@yearly"}}
secrets: {key: {file: key, name: pv-key}}
volumes: {data: {name: pv-data}}
`, u.port()))
	u.run("skein cluster set preview.domain=previews.test", 0)
	u.run("BRANCH=main skein deploy --profile '*'", 0)
	u.run("docker service create -d --name pv_mask --mode replicated-job --label com.docker.stack.namespace=pv pv-app", 1, "runs only in previews")
	u.run("BRANCH=x skein deploy --preview ''", 1, "empty name")
	const host = "pv-test--one.previews.test"
	u.run("skein user create pv-ci --role preview:pv", 0)
	ci := "SKEIN_TOKEN=" + u.run("skein token create pv-ci 2>/dev/null", 0) + " BRANCH=two skein "
	u.run(ci+"deploy --preview one", 1, "skein preview allow pv secret:pv-key")
	u.run(ci+"preview allow pv secret:pv-key", 1, "pv-ci may not")
	u.run(ci+"preview allow pv--one secret:pv-key", 1, "is a preview")
	u.run("skein preview allow pv KEY=value", 1, "not that of a credential")
	u.run("skein preview allow pv secret:pv-key OTHER && skein preview allow --revoke pv OTHER", 0)
	if allowed := u.run("skein preview allow -q pv", 0); allowed != "secret:pv-key" {
		t.Errorf("allowed: %q", allowed)
	}
	u.run("BRANCH=main skein deploy --profile preview", 1, "runs only in previews")
	u.run("BRANCH=one skein deploy --preview one --sleep-after 5s", 0, "http://"+host, "no schedule")
	u.await(u.visit(host, "/env/URL"), "https://"+host+"/x")
	u.run("BRANCH=main skein plan --no-build --format '{{len .Changes}} changes'", 0, "0 changes")

	for flags, why := range map[string]string{
		"--secret-add pv-key": "pv:secret:pv-key", "--network-add pv_default": "pv:network:pv_default", "--mount-add src=pv-data,dst=/x": "pv:volume:pv-data",
		"--mount-add type=bind,src=/srv,dst=/x": "pv:path:/srv", "--publish-add 8999:80": "no fixed port", "--label-add skein.routes=other.test": "not the preview's",
		"--container-label-add skein.run=--privileged": "pv:host:web", "--label-add skein.priority=5": "no label",
	} {
		u.run("docker service update -d "+flags+" pv--one_web", 1, why)
	}
	u.await("skein preview ls | grep pv--one", "asleep")
	if files := u.run(u.visit(host, "/file/data/"), 0, ">one<", ">masked<"); strings.Contains(files, "main") {
		t.Errorf("the preview has production's data: %s", files)
	}

	u.run("skein network create -d overlay --label com.docker.stack.namespace=pv--plain pv--plain_net", 0)
	u.run(ci+"deploy --no-build", 1, "pv-ci may not")
	u.run(ci+"deploy --preview plain", 1, "is not of a preview")
	u.run(ci+"network rm pv--plain_net", 1, "pv-ci may not")
	u.run(ci+"deploy --preview one --from-backup data", 1, "pv:backup:pv-data")
	u.run(ci+"deploy --preview one --wait-turn 1m", 0)
	u.await(u.visit(host, "/env/BRANCH"), "two")
	u.run(ci+"preview rm pv one", 0)
	u.run(everything+"! grep pv--one all", 0)
	if files := u.run(u.visit("pv.test", "/file/data/"), 0, ">main<"); strings.Contains(files, ">one<") || strings.Contains(files, ">masked<") {
		t.Errorf("production has the preview's data: %s", files)
	}
	u.run("skein stack rm pv", 0)
}

func TestIdlePreviews(t *testing.T) {
	u := newUser(t)
	u.write("conf.txt", "travels")
	u.write("compose.yaml", `
name: idle
services:
  web: {image: "$APP:v1", routes: ["idle.test:8080"], depends_on: [db], volumes: ["./conf.txt:/conf.txt:ro"], deploy: {update_config: {monitor: 1s}}}
  db: {image: "$APP:v1", volumes: ["./data:/data", /unnamed], deploy: {mode: global, update_config: {monitor: 1s}}}
`)
	u.run("skein cluster set preview.domain=previews.test", 0)
	for n := range *previews {
		u.run(fmt.Sprint("skein deploy --sleep-after 5s --preview ", n), 0, "in place of ./data")
	}
	u.await("echo $(skein preview ls | grep -c 'idle--.*asleep') asleep, $(skein ps --all-nodes | grep -c idle--) tasks", fmt.Sprint(*previews, " asleep, 0 tasks"))
	u.run(u.visit("idle-test--0.previews.test", "/file/conf.txt"), 0, "travels")
	for n := range *previews {
		u.run(fmt.Sprintf(`curl -sSf --unix-socket %s -d '{"Lifetime":1}' -H 'Content-Type: application/json' http://skein/skein/previews/idle--%d/open`, u.Nodes[0].Socket, n), 0)
	}
	u.await(everything + "! grep idle-- all")
}
