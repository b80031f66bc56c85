package data

import (
	"fmt"
	"testing"
)

const cacheStack = `services:
  redis:
    image: %s
    init: true
    command: [sleep, "99999"]
    deploy: {placement: {constraints: [node.role==worker]}, update_config: {monitor: 1s}}
`

// TestUndeclaredCache follows the /data of a Redis without a volume. A file stands for the dump.
func TestUndeclaredCache(t *testing.T) {
	t.Parallel()
	s := newSite(t, "uc", 2)
	s.importBusybox("redis:7", "VOLUME /data")
	s.importBusybox("redis:8.0")
	s.importBusybox("redis:8.2")

	deploy := func(image string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(cacheStack, image)})
		s.do(manager, "succeeded", "deploy", "--strict", "shop")
	}
	save := func(value string) { s.writeValue("shop_redis", "/data/dump", value) }
	want := func(value string) {
		t.Helper()
		s.until(manager, "["+value+"] shipped", "exec", "shop_redis", "--", "sh", "-c", `echo "[$(cat /data/dump)]" $(cat /data/shipped)`)
	}

	deploy("redis:7")
	save("seven")
	deploy("redis:8.2")
	want("")

	save("queue")
	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "", "stack", "start", "shop")
	want("queue")

	deploy("redis:8.0")
	want("")
	save("eight")
	deploy("redis:7")
	want("seven")

	deploy("redis:8.2")
	save("before the drain")
	drained := s.hostname(s.nodeOf("redis"))
	s.do(manager, "", "node", "update", "--availability", "drain", drained)
	want("")

	// The new task of a start-first update gets files of its own, and its successor inherits those.
	save("replaced")
	s.do(manager, "", "service", "update", "--force", "--update-order", "start-first", "shop_redis")
	want("")
	save("stayed")
	s.do(manager, "", "service", "update", "--force", "--update-order", "stop-first", "shop_redis")
	want("stayed")

	s.do(manager, "", "node", "update", "--availability", "active", drained)
	s.must(s.Kill(s.Nodes[s.nodeOf("redis")]))
	want("")
}

const queueStack = `services:
  redis:
    image: %s
    init: true
    command: [sh, -c, "exec sleep 99999", %s]
    deploy: {placement: {constraints: [node.role==worker]}, update_config: {monitor: 1s}}
x-skein: {backup: {to: disk}}
`

// TestRedisThatPersists follows the /data of a Redis that has no volume, and asks for persistence.
func TestRedisThatPersists(t *testing.T) {
	t.Parallel()
	s := newSite(t, "rq", 1)
	s.importBusybox("redis:7", "VOLUME /data")
	s.importBusybox("redis:8.0")
	s.importBusybox("redis:8.2")
	s.do(manager, "", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--node", s.hostname(manager), "disk", t.TempDir())

	const plain, appends = "redis-server", "redis-server, --appendonly, 'yes'"
	deploy := func(stack, image, command string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(queueStack, image, command)})
		s.do(manager, "succeeded", "deploy", "--yes", stack)
	}
	want := func(stack, value string) {
		t.Helper()
		s.until(manager, "["+value+"]", "exec", stack+"_redis", "--", "sh", "-c", `echo "[$(cat /data/dump)]"`)
	}
	backUp := func(name, value string) {
		t.Helper()
		s.until(manager, name, "backup", "status", "--format", "{{.Name}}")
		s.do(manager, "backed up", "backup", "run", name)
		s.do(manager, "passed", "backup", "verify", name, "--", "grep", value, "/data/dump")
	}

	t.Log("=== a cache of Redis 8 begins to persist")
	deploy("shop", "redis:8.0", plain)
	s.writeValue("shop_redis", "/data/dump", "queue")
	for _, image := range []string{"redis:8.2", "redis:7"} {
		deploy("shop", image, appends)
		want("shop", "queue")
	}

	t.Log("=== its backup is verified and restored with the files")
	const undeclared = "shop_redis.1.undeclared-data-3e6561"
	backUp(undeclared, "queue")
	s.writeValue("shop_redis", "/data/dump", "damaged")
	s.do(manager, "restored on node", "backup", "restore", "--yes", undeclared)
	want("shop", "queue")

	t.Log("=== Redis 7 becomes Redis 8")
	deploy("mail", "redis:7", appends)
	s.writeValue("mail_redis", "/data/dump", "seven")
	deploy("mail", "redis:8.2", appends)
	want("mail", "seven")
	backUp("mail_redis.1.data-bd4741", "seven")
}
