package data

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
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
	s.do(manager, "succeeded", "deploy", "--yes", "--allow", "uploads", "staging")
	s.do(manager, "sunset", "exec", "staging_web", "--", "cat", "/uploads/photo")

	declare("{name: pgdata, external: true}")
	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "succeeded", "deploy", "--yes", "--allow", "uploads", "renamed")
	s.fails("where renamed_db runs one", "stack", "start", "shop")
	s.until(manager, "teapot", "exec", "renamed_dump", "--", "cat", "/tmp/dump")
}

const rivalStack = `services:
  db:
    image: ${IMAGE}
    environment: {PGHOST: /tmp, PGDATA: /data}
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    configs: [{source: server, target: /bin/postgres, mode: 0755}]
    healthcheck: {test: [CMD, pg_isready], interval: 1s, start_period: 5m}
    deploy: {replicas: "${REPLICAS}", update_config: {monitor: 1s}}
configs: {server: {content: "#!/bin/sh\nexec /serve\n"}}
volumes: {pg: {name: pgdata, external: "${EXTERNAL}"}}
`

// TestNoCommandStartsASecondPostgreSQL inserts rows while each way to a second server is tried.
func TestNoCommandStartsASecondPostgreSQL(t *testing.T) {
	t.Parallel()
	s := newSite(t, "s2", 0)
	s.programs = programs(t)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", "-c", `CMD ["postgres"]`, image(t), "postgres:local")
	s.do(manager, "", "tag", "postgres:local", "acme/db:1")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": rivalStack})
	deploy := func(stack, replicas string) {
		s.Setenv("REPLICAS", replicas)
		s.do(manager, "succeeded", "deploy", "--yes", stack)
	}
	publish := func(service string) { s.do(manager, "", "service", "update", "--publish-add", "5432:5432", service) }

	s.Setenv("IMAGE", "postgres:local")
	s.Setenv("EXTERNAL", "false")
	deploy("oldshop", "1")
	deploy("oldshop", "0")
	s.Setenv("EXTERNAL", "true")
	deploy("shop", "1")
	publish("shop_db")
	s.sql("create table if not exists orders (id int primary key)")

	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { s.write(ctx) })
	_, first := s.check()

	t.Log("=== both clients are refused a second replica")
	const refusal = "shop_db would start a second PostgreSQL on volume pgdata"
	s.fails(refusal, "scale", "shop_db=2")
	if _, stderr, code := s.Docker(manager, "service", "scale", "--detach", "shop_db=2"); code == 0 || !strings.Contains(stderr, refusal) {
		t.Errorf("docker service scale ended with %d: %s", code, stderr)
	}

	t.Log("=== a rollback goes on without its server, which does not get the files in a restart of the other")
	s.fails("shop_db runs PostgreSQL on volume pgdata", "rollback", "oldshop")
	if _, now := s.check(); now != first {
		t.Errorf("the server was %s and is %s", first, now)
	}
	s.do(manager, "", "service", "update", "--force", "shop_db")
	s.check()

	t.Log("=== of two deploys at once, with an image that only its node knows to be PostgreSQL, one succeeds")
	s.do(manager, "", "stack", "rm", "oldshop")
	s.do(manager, "", "stack", "rm", "shop")
	s.Setenv("IMAGE", "acme/db:1")
	stacks := []string{"myshop", "ourshop"}
	outputs, errs := make([]string, len(stacks)), make([]error, len(stacks))
	var deploys sync.WaitGroup
	for i, stack := range stacks {
		deploys.Go(func() { outputs[i], errs[i] = s.try(manager, "deploy", "--yes", stack) })
	}
	deploys.Wait()
	t.Log(strings.Join(outputs, "\n"))

	winner := slices.Index(errs, nil)
	if winner < 0 || errs[1-winner] == nil || !strings.Contains(outputs[1-winner], stacks[winner]+"_db runs") {
		t.Fatalf("the deploys ended with %v", errs)
	}
	publish(stacks[winner] + "_db")
	s.fails(refusal, "scale", stacks[winner]+"_db=2")
	s.check()
}
