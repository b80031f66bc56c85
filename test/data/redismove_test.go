package data

import (
	"path/filepath"
	"testing"

	"skein/test/lib/unpacked"
)

const loneRedisStack = `name: shop
x-on-worker: &on-worker {placement: {constraints: [node.role==worker]}, update_config: {monitor: 1s}}
services:
  seven: {image: "redis:7", deploy: *on-worker}
  eight: {image: "redis:8", deploy: *on-worker}
`

// TestAnEvacuationCarriesTheKeysOfRedis has one image that declares its volume, and one that does not. Neither server has saved before.
func TestAnEvacuationCarriesTheKeysOfRedis(t *testing.T) {
	t.Parallel()
	tree, dir := unpacked.Tree(t, unpacked.Redis), t.TempDir()
	s := newSite(t, "rm", 2)

	s.shell("", assembleRedis, dir, tree, "unused")
	for tag, change := range map[string]string{"redis:7": "VOLUME /data", "redis:8": "EXPOSE 6379"} {
		s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin LD_LIBRARY_PATH=/libs", "-c", "WORKDIR /data", "-c", change,
			"-c", `ENTRYPOINT ["docker-entrypoint.sh"]`, "-c", `CMD ["redis-server"]`, filepath.Join(dir, "image.tar"), tag)
	}

	s.writeFiles(s.dir, map[string]string{"compose.yaml": loneRedisStack})
	s.do(manager, "", "node", "update", "--availability", "pause", s.hostname(2))
	s.do(manager, "succeeded", "deploy", "--yes")
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(2))

	services := []string{"shop_seven", "shop_eight"}
	for _, service := range services {
		s.until(manager, "OK", "exec", service, "--", "redis-cli", "set", "job", "waiting")
	}

	s.do(manager, "to "+s.hostname(2), "node", "update", "--availability", "drain", "--move-volumes", s.hostname(1))
	for _, service := range services {
		s.until(manager, "PONG", "exec", service, "--", "redis-cli", "ping")
		s.do(manager, "waiting", "exec", service, "--", "redis-cli", "get", "job")
	}
}
