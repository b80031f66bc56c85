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
