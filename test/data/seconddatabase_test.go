package data

import (
	"fmt"
	"testing"
)

const sharingStack = `x-quick: &quick {init: true, deploy: {update_config: {monitor: 1s}}}
services:
  db:
    <<: *quick
    image: postgres:local
    environment: {PGHOST: /tmp, PGDATA: /data}
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, pg_isready], interval: 1s, start_period: 5m}
  dump:
    <<: *quick
    image: postgres:local
    command: [sh, -c, "while sleep 1; do pg_dump -h db -U postgres >/tmp/next && busybox mv /tmp/next /tmp/dump; done"]
    environment: {PGDATA: /data}
    volumes: ["pg:/data"]
  web: {<<: *quick, image: "plain:1", command: [sleep, "99999"], volumes: ["uploads:/uploads"]}
volumes: {uploads: {name: uploads}, pg: %s}
`

// TestStacksShareUploadsButNoDatabase deploys a file with fixed volume names twice, and then hands the database over.
func TestStacksShareUploadsButNoDatabase(t *testing.T) {
	t.Parallel()
	s := newSite(t, "sx", 1)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", "-c", `CMD ["/serve"]`, image(t), "postgres:local")
	s.importBusybox("plain:1")
	declare := func(pg string) { s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(sharingStack, pg)}) }

	declare("{name: pgdata}")
	s.do(manager, "succeeded", "deploy", "--strict", "shop")
	s.do(manager, "", psql("create table orders as select 'teapot' item")...)
	s.writeValue("shop_web", "/uploads/photo", "sunset")
	s.until(manager, "teapot", "exec", "shop_dump", "--", "cat", "/tmp/dump")

	const refusal = "staging_db would start a second PostgreSQL on volume pgdata"
	s.fails(refusal, "deploy", "--yes", "staging")
	declare("{name: pgdata, external: true}")
	s.fails(refusal, "deploy", "--yes", "staging")

	declare("{}")
	s.do(manager, "succeeded", "deploy", "--yes", "staging")
	s.do(manager, "sunset", "exec", "staging_web", "--", "cat", "/uploads/photo")

	declare("{name: pgdata, external: true}")
	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "succeeded", "deploy", "--yes", "renamed")
	s.fails("where renamed_db runs one", "stack", "start", "shop")
	s.until(manager, "teapot", "exec", "renamed_dump", "--", "cat", "/tmp/dump")
}
