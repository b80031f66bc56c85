package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestAStackRepeatsItsFiles(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("recall", u.port())
	u.env = append(u.env, "NAME="+name)
	u.write("compose.yaml", "name: "+name+`
services:
  web:
    image: ${APP}:v1
    environment: {API_KEY: "${API_KEY}"}
    # A plan covers its nodes, and other tests change which one is the emptiest.
    deploy: {update_config: {monitor: 100ms}, placement: {constraints: [node.role==manager]}}
`)
	u.write("staging.yaml", "services: {web: {environment: {STAGE: staging}}}")
	u.write(".env", "API_KEY=live-4711")
	u.write("staging.env", "API_KEY=test-0815")
	u.run("skein deploy", 0)

	t.Log("Neither stack gets the other's keys or settings by a forgotten flag or name.")
	u.run("skein deploy $NAME-staging", 1, "is the env file of stack "+name, "--allow .env")
	u.run("skein deploy -f compose.yaml -f staging.yaml --env-file staging.env $NAME-staging", 0)
	u.run("skein deploy --env-file staging.env", 1, "--allow staging.env")
	u.run("skein deploy -f compose.yaml -f staging.yaml", 1, "a Compose file of stack "+name+"-staging", "staging.yaml --allow staging.yaml")
	u.run("skein plan -f compose.yaml -f staging.yaml $NAME", 0, "STAGE")
	u.run("skein deploy $NAME-staging", 0, "As in the last deploy: -f compose.yaml -f staging.yaml --env-file staging.env", "No changes.")

	t.Log("A checkout without the env file changes nothing, and does not read .env.")
	out := u.run("mkdir ci && cp *.yaml .env ci && cd ci && skein deploy $NAME-staging", 0, "No changes.")
	if strings.Contains(out, "warning") {
		t.Errorf("a routine deploy warns:\n%s", out)
	}

	u.write("staging.env", "API_KEY=test-0816")
	u.run("skein plan $NAME-staging && skein apply $NAME-staging", 0)
	u.run("skein service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Env}} $NAME-staging_web", 0, "API_KEY=test-0816", "STAGE=staging")
	u.run("skein stack rm $NAME $NAME-staging", 0)
}
