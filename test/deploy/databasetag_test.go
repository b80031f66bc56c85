package deploy

import (
	"strings"
	"testing"
)

func TestADatabaseKeepsItsImage(t *testing.T) {
	u := newUser(t)
	u.env = append(u.env, "NAME=pinned")
	u.write("compose.yaml", strings.Replace(scriptedApp, "${APP}", "${DATABASE}", 1))
	moveTag := u.useMovingTag()
	u.run("skein deploy", 0)

	moveTag()
	u.run("skein deploy --strict", 0, "No changes.")
	u.awaitByRoute("pinned.test", "v1")

	// The exit code depends on the stacks of other tests.
	u.await("skein doctor || true", "skein deploy --resolve-image always pinned")
	u.run("skein deploy --resolve-image always pinned", 0)
	u.awaitByRoute("pinned.test", "v2")
	u.run("skein stack rm $NAME", 0)
}
