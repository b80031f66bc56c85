package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestAStackShowsItsCommitAndFiles(t *testing.T) {
	u := newUser(t)
	u.env = append(u.env, fmt.Sprint("NAME=commit", u.port()))
	const commit = "git -c user.name=dev -c user.email=dev@example.com commit -q --allow-empty -am "
	u.write("app/compose.yaml", `services:
  web:
    image: ${APP}:v1
    environment: {COLOR: "${COLOR:-red}", RELEASE: one}
    deploy: {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
`)
	u.write("app/staging.env", "COLOR=blue\n")
	head := func() string { return u.run("cd app && git rev-parse HEAD", 0)[:7] }

	u.run("cd app && git init -q && git add compose.yaml && "+commit+"'Add a cart' && skein deploy $NAME", 0)
	first := head()
	u.run("skein status $NAME", 0, "Live commit: "+first+" Add a cart")
	u.run("skein stack config $NAME | cmp - app/compose.yaml", 0)
	u.run("skein stack config missing", 1, "has no Compose files")

	// A new commit alone changes nothing, not even an approved plan.
	const digest = "skein plan --format '{{.Digest}}' $NAME"
	u.run("cd app && approved=$("+digest+") && "+commit+"'Reword a comment' && skein apply --plan $approved $NAME", 0)
	u.run("cd app && "+commit+"'Reword a comment' && skein deploy $NAME", 0, "No changes")

	u.run("cd app && sed -i s/one/two/ compose.yaml && skein deploy $NAME && skein env set --stack $NAME COLOR=green", 0)
	second := head() + "-dirty Reword a comment"
	u.run("skein status $NAME", 0, "Live commit: "+second)
	u.run("skein stack history $NAME", 0, "COMMIT", first+" Add a cart", second)

	u.run("git clone -q app old && cd old && git checkout -q "+first+" && skein plan $NAME", 0, "→ "+first+" Add a cart", first+" is older than the live commit")

	u.run("cd app && echo '    entrypoint: [/missing]' >>compose.yaml && "+commit+"'Break the start' && skein deploy $NAME", 2)
	u.run("skein deploy inspect $NAME", 0, `"Subject": "Break the start"`)
	u.run("skein status $NAME", 0, "Live commit: "+second)

	u.run("skein stack rollback --to 1 $NAME && skein service scale ${NAME}_web=2 && skein restart ${NAME}_web", 0)
	u.run("skein status $NAME", 0, "Live commit: "+first+" Add a cart")

	u.run("skein service update --image $APP:v2 ${NAME}_web", 0)
	if out := u.run("skein status $NAME", 0); strings.Contains(out, "Live commit") {
		t.Errorf("another image still has the commit:\n%s", out)
	}
	u.run("skein stack rm $NAME", 0)
}
