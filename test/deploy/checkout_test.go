package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheNodesFolderIsACheckout(t *testing.T) {
	u := newUser(t)
	port := u.port()
	page := u.url(2, port) + "/file/conf/page"
	u.env = append(u.env, fmt.Sprint("NAME=checkout", port))
	u.write("server/conf/page", "one")
	u.write("server/compose.yaml", fmt.Sprintf(`services:
  web:
    image: ${APP}:v1
    ports: ["%d:8080"]
    volumes: [./conf:/conf, ./postgres:/data]
    deploy: {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
`, port))
	u.run("cd server && git init -q && git add . && cp -r . ../ci && skein deploy $NAME", 0)

	// On the server, tasks see both edits and data without an upload.
	u.write("server/postgres/rows", "rows")
	u.write("server/conf/page", "two")
	if out := u.run("cd server && skein deploy --strict $NAME", 0); strings.Contains(out, "warning: ./") {
		t.Errorf("a deploy on the server warns of a folder:\n%s", out)
	}

	// An edit from elsewhere cannot arrive.
	u.write("ci/conf/page", "three")
	u.run("cd ci && skein deploy --format json $NAME", 1, `"Withheld":[{"Path":"./conf/page"`, `"Reason":"checkout"`, "{./conf: files}")
	u.awaitPage(page, "two")

	// Both fixes that the verdict names work.
	u.write("server/conf/page", "three")
	u.run("skein restart ${NAME}_web", 0)
	u.run("cd ci && skein deploy $NAME", 0)
	u.write("ci/conf/page", "four")
	u.run("cd ci && sed -i 's|:/conf|&:ro|' compose.yaml && echo 'x-skein: {binds: {./conf: files}}' >>compose.yaml && skein deploy $NAME", 0)
	u.awaitPage(page, "four")
	u.run("cat server/conf/page", 0, "three")
	u.run("skein stack rm $NAME", 0)
}
