package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestCredentialFilesStayOutOfImages(t *testing.T) {
	u := newUser(t)
	shop := fmt.Sprint("private", u.port())
	u.env = append(u.env, "NAME="+shop)
	u.write("app/compose.yaml", "name: "+shop+"\nservices: {web: {build: ., environment: {KEY: $KEY}, deploy: {replicas: 0}}}\n")
	u.write("app/Dockerfile", "FROM "+u.image("v1")+"\nCOPY . /code\n")
	u.write("app/live.vars", "KEY=live\n")

	u.run("cd app && skein deploy --env-file live.vars $NAME", 1, `live.vars is in the image as "/code/live.vars"`, `"!live.vars" keeps it`)
	u.run("skein image inspect $NAME-web", 1)

	u.write("app/.dockerignore", ".dockerignore\n!live.vars\n")
	u.run("cd app && skein deploy --env-file live.vars $NAME", 0, "succeeded")

	// A new stack of the project reads neither .env nor the env file of the first.
	u.write("app/.dockerignore", "test.vars\n")
	u.write("app/test.vars", "KEY=test\n")
	u.write("app/.env", "KEY=mine\n")
	u.run("cd app && skein plan --env-file test.vars $NAME-staging", 1, ".env is in the image", "live.vars is in the image")
	u.run("skein stack rm $NAME", 0)
}

func TestCredentialFilesStayOutOfBoundFolders(t *testing.T) {
	u := newUser(t)
	u.env = append(u.env, fmt.Sprint("NAME=bound", u.port()))
	u.write("app/compose.yaml", "services: {web: {image: "+u.image("v1")+", volumes: [.:/site:ro], deploy: {replicas: 0}}}\n")
	u.write("app/.env", "KEY=mine\n")
	const note = "./.env has credentials"

	u.run("cd app && skein deploy $NAME", 0, note)
	if spec := u.run("skein service inspect ${NAME}_web", 0, "/site/compose.yaml"); strings.Contains(spec, "/site/.env") {
		t.Errorf("the service has .env:\n%s", spec)
	}
	if out := u.run("cd app && skein deploy $NAME", 0, "No changes"); strings.Contains(out, note) {
		t.Errorf("a routine deploy repeats the note:\n%s", out)
	}
	u.run("skein stack rm $NAME", 0)
}
