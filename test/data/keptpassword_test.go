package data

import (
	"fmt"
	"testing"

	"skein/test/lib/lab"
)

// keptPasswordStack has a hook that notes the version and password of each run.
const keptPasswordStack = `name: shop
services:
  db: {image: "plain:1", init: true, command: [sleep, "99999"], volumes: ["db:/data"], deploy: {update_config: {monitor: 1s}}}
  migrate:
    image: plain:1
    command: [sh, -c, "echo ${VERSION} $$DB_PASSWORD >>/data/migrations"]
    environment: {DB_PASSWORD: "${DB_PASSWORD}"}
    volumes: ["db:/data"]
    depends_on: [db]
    x-skein: {hook: before}
volumes:
  db: {}
`

// TestHookKeepsItsPasswordThroughAnUpgrade has 0.9.0 deploy a hook's password from .env. That release did not record where a value came
// from. After the upgrade, a pipeline without .env still deploys with --strict.
func TestHookKeepsItsPasswordThroughAnUpgrade(t *testing.T) {
	t.Parallel()
	former := releaseOfLevel9.binary(t)
	current := lab.Binary(t)
	s := newSiteOfBinary(t, former, "kp", 0)

	deploy := func(version int) {
		t.Helper()
		s.Setenv("VERSION", fmt.Sprint(version))
		s.do(manager, "succeeded", "deploy", "--strict")
		s.do(manager, fmt.Sprint(version, " from-the-env-file"), "exec", "shop_db", "--", "cat", "/data/migrations")
	}
	s.importBusybox("plain:1")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": keptPasswordStack, ".env": "DB_PASSWORD=from-the-env-file\n"})
	deploy(1)
	s.shell("", "rm .env")

	s.Binary = current
	s.install(current, s.Nodes...)
	deploy(2)

	s.until(manager, "", "swarm", "upgrade", "--finish")
	deploy(3)
}
