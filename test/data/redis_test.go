package data

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
	"skein/test/lib/unpacked"
)

// redisStack takes a directory of the nodes.
const redisStack = `x-on-worker: &on-worker {placement: {constraints: ["node.hostname==${NODE}"]}, update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}
services:
  redis: {image: "${IMAGE}", command: "${COMMAND}", deploy: *on-worker}
  bound: {image: "redis:fixed", volumes: ["%s/redis:/data"], deploy: *on-worker}
`

// assembleRedis makes $1/image.tar of the unpacked tree $2, with the file $3. Like the official one, its entrypoint takes options alone.
const assembleRedis = `mkdir "$1/root"; cd "$1/root"; mkdir bin data libs
cp "$(command -v busybox)" bin/sh
cp -L "$2/usr/bin/redis-server" "$2/usr/bin/redis-cli" bin
needed=$(LD_LIBRARY_PATH=$(echo "$2"/usr/lib/*-linux-gnu*) ldd bin/redis-*)
cp -L $(awk '$2 == "=>" { print $3 }' <<<"$needed" | sort -u) libs
cp -L --parents $(awk '$1 ~ "^/" { print $1 }' <<<"$needed" | sort -u) .
printf '%s\n' '#!/bin/sh' 'case $1 in -*) exec redis-server "$@" ;; *) exec "$@" ;; esac' >bin/docker-entrypoint.sh
chmod +x bin/docker-entrypoint.sh
touch "$3"
tar -cf ../image.tar .`

// TestRedisWithoutAVolume follows the keys of a real Redis whose image declares no volume, in a cluster that 0.13.0 has begun.
func TestRedisWithoutAVolume(t *testing.T) {
	t.Parallel()
	tree := unpacked.Tree(t, unpacked.Redis)
	s := newSiteOfBinary(t, releaseOfLevel12.binary(t), "rd", 2)
	s.separateDisks()
	s.do(manager, "", "cluster", "set", "node.down-grace=1h")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(redisStack, s.srv)})
	s.Setenv("NODE", s.hostname(1))
	s.Setenv("IMAGE", "redis:8")
	s.Setenv("COMMAND", "redis-server")

	publish := func(tag, file string) {
		dir := t.TempDir()
		s.shell("", assembleRedis, dir, tree, file)
		s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin LD_LIBRARY_PATH=/libs", "-c", "WORKDIR /data",
			"-c", `ENTRYPOINT ["docker-entrypoint.sh"]`, "-c", `CMD ["redis-server"]`, filepath.Join(dir, "image.tar"), tag)
	}
	deploy := func(stack string, wantNewTasks bool) {
		t.Helper()
		before := s.allContainers()
		s.do(manager, "", "deploy", "--strict", stack)
		if after := s.allContainers(); slices.Equal(before, after) == wantNewTasks {
			t.Fatalf("the containers were %v and are %v; want new ones: %v", before, after, wantNewTasks)
		}
	}
	restart := func() { s.do(manager, "", "service", "update", "--force", "shop_redis") }

	// swap checks the value that a task has loaded, and leaves the next one.
	const empty = "(nil)"
	swap := func(stack, want, next string) {
		t.Helper()
		s.until(manager, "PONG", "exec", stack+"_redis", "--", "redis-cli", "ping")
		s.do(manager, want, "exec", stack+"_redis", "--", "redis-cli", "--no-raw", "getset", "job", next)
	}

	t.Log("=== 0.13.0 starts two servers on one path")
	publish("redis:fixed", "oldest")
	publish("redis:8", "first")
	for _, stack := range []string{"shop", "twin"} {
		deploy(stack, true)
		swap(stack, empty, "before the upgrade")
	}

	t.Log("=== an upgrade restarts nothing")
	containers := s.allContainers()
	s.Binary = lab.Binary(t)
	s.install(s.Binary, s.Nodes...)
	deploy("shop", false)
	if now := s.allContainers(); !slices.Equal(now, containers) {
		t.Fatalf("the containers are %v; before the upgrade: %v", now, containers)
	}

	t.Log("=== another tag does not get a folder of 0.13.0")
	publish("redis:7", "seven")
	s.Setenv("IMAGE", "redis:7")
	deploy("twin", true)
	swap("twin", empty, "seven")
	s.Setenv("IMAGE", "redis:8")

	t.Log("=== the pair is a problem, and a server starts only on another node")
	if out, _ := s.try(manager, "status"); !strings.Contains(out, "shop_bound and twin_bound each run Redis") {
		t.Errorf("the status does not name the two servers:\n%s", out)
	}
	s.do(manager, "", "stack", "stop", "twin")
	s.fails("twin_bound would start a second Redis", "stack", "start", "twin")
	s.do(manager, "", "stack", "rm", "twin")
	s.fails("staging_bound would start a second Redis on "+s.srv, "deploy", "--yes", "staging")
	s.Setenv("NODE", s.hostname(2))
	deploy("staging", true)
	s.Setenv("NODE", s.hostname(1))

	t.Log("=== a moved tag keeps the keys")
	publish("redis:8", "second")
	deploy("shop", true)
	swap("shop", "before the upgrade", "second")
	publish("redis:8", "third")
	s.do(manager, "would start it empty", "plan", "--strict", "shop")
	deploy("shop", true)
	deploy("shop", false)
	swap("shop", "second", "third")

	t.Log("=== an older image and one with files start empty")
	s.do(manager, "", "rollback", "shop")
	swap("shop", empty, "rolled back")
	publish("redis:8", "data/shipped")
	deploy("shop", true)
	swap("shop", empty, "finished")

	t.Log("=== a server that saves nothing starts empty, and the dump does not return")
	for _, command := range []string{"--save ''", "redis-server"} {
		s.Setenv("COMMAND", command)
		deploy("shop", true)
		swap("shop", empty, "finished")
	}

	t.Log("=== an append-only file is kept")
	s.Setenv("COMMAND", `redis-server --save "" --appendonly yes`)
	deploy("shop", true)
	swap("shop", "", "appended")
	restart()
	swap("shop", "appended", "unwanted")

	t.Log("=== the manual's ways to empty it")
	s.do(manager, "OK", "exec", "shop_redis", "--", "redis-cli", "flushall")
	restart()
	swap("shop", empty, "unwanted")
	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "", "volume", "reset", "shop_redis.1.undeclared-data-3e6561")
	s.do(manager, "", "stack", "start", "shop")
	swap("shop", empty, "last")
}
