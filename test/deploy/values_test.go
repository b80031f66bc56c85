package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestADeployChangesNoValueThatNobodySupplied(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("values", u.port())
	u.env = append(u.env, "NAME="+name)
	u.write("compose.yaml", `name: ${NAME}
services:
  web:
    build: {context: app, args: {RELEASE: "${RELEASE:-1}"}}
    env_file: app.env
    environment: {API_TOKEN: "${API_TOKEN:?}", JWT_SECRET: "${JWT_SECRET:-change-me}"}
    routes: [{host: "${NAME}.test", port: 8080, https: "off"}]
    deploy: {update_config: {monitor: 100ms}}
`)
	u.write("app/Dockerfile", "FROM "+u.image("v1"))
	u.write(".env", "API_TOKEN=live-token\nJWT_SECRET=live-jwt")
	u.write("app.env", "ADMIN_PASSWORD=live-admin")
	u.run("skein deploy", 0)

	refuses := func(command string, want ...string) {
		t.Helper()
		if out := u.run(command, 1, want...); strings.Contains(out, "Building") || strings.Contains(out, "live-") {
			t.Errorf("%s builds an image or shows a credential:\n%s", command, out)
		}
	}
	refuses("JWT_SECRET= API_TOKEN=dev skein deploy", "skein deploy --allow API_TOKEN --allow JWT_SECRET")
	refuses(": >app.env && skein deploy", "--allow ADMIN_PASSWORD")
	u.run("skein plan", 1, "Plan: 1 to update", "--allow ADMIN_PASSWORD")

	// CI has neither file.
	if out := u.run("rm .env app.env && skein deploy", 0, "No changes"); strings.Contains(out, "warning") {
		t.Errorf("a deploy without env files warns:\n%s", out)
	}
	u.run("skein stack rm $NAME && skein deploy", 0)
	u.awaitByRoute(name+".test/env/JWT_SECRET", "live-jwt")
	u.awaitByRoute(name+".test/env/ADMIN_PASSWORD", "live-admin")

	u.run("skein env set RELEASE=1", 0)
	refuses("RELEASE=2 skein deploy", "skein env unset", "--allow RELEASE")
	u.run("skein env unset RELEASE && RELEASE=2 skein deploy", 0)

	// Both ways to give up a credential work.
	u.run(": >app.env && skein env unset ADMIN_PASSWORD && JWT_SECRET= skein deploy --allow JWT_SECRET", 0)
	u.awaitByRoute(name+".test/env/JWT_SECRET", "change-me")

	u.run("skein stack rm -v $NAME && skein deploy", 1, "API_TOKEN")

	// Each new value that a stored one overrides gets a note, once.
	u.run("skein env set API_TOKEN=live-token", 0)
	for _, step := range []struct {
		command string
		isNoted bool
	}{
		{"echo API_TOKEN=first >.env", true},
		{"rm .env", false},
		{"echo API_TOKEN=first >.env", false},
		{"echo API_TOKEN=second >.env", true},
		{"rm .env && export API_TOKEN=third", true},
	} {
		out := u.run("("+step.command+" && skein deploy)", 0)
		if strings.Contains(out, "overrides the one") != step.isNoted {
			t.Errorf("after %s:\n%s", step.command, out)
		}
	}
}
