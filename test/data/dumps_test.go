package data

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// dumpedStack has a database that sets itself up as the official image does: a temporary server without TCP, which passes the health check,
// makes POSTGRES_DB and runs an init script.
const dumpedStack = `x-app: &app
  image: postgres:local
  deploy: {update_config: {monitor: 1s}}
services:
  db:
    <<: *app
    environment: {POSTGRES_USER: app, POSTGRES_DB: shop, PGHOST: /tmp, PGDATA: /data/pg}
    command:
      - sh
      - -ec
      - |
        serve='start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -D /data/pg -k /tmp -c jit=off -c fsync=off'
        if [ ! -d /data/pg ]; then
          mkdir /data/pg && chown postgres /data/pg
          su postgres -c '/pg/initdb --no-sync --wal-segsize 1 -A trust -U app /data/pg'
          echo host all all all trust >>/data/pg/pg_hba.conf
          $$serve -h '' &
          until psql -U app -d postgres -c 'create database shop'; do sleep 0.2; done
          psql -U app -d shop -c 'create table orders (id serial primary key); create table ledger (amount int)'
          kill -INT $$! && wait
        fi
        exec $$serve -h '*'
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, pg_isready], interval: 1s, start_period: 5m}
  web: {<<: *app, init: true, command: [sleep, "99999"], volumes: ["uploads:/uploads"]}
  migrate:
    image: postgres:local
    command: [sh, -c, "until psql -h db -U app -d shop -c 'alter table orders add if not exists %s int'; do sleep 0.2; done"]
    depends_on: [db]
    x-skein: {hook: before}
volumes:
  uploads: {x-skein: {backup: {to: kept, schedule: "off", freeze: 1m}}}
  pg:
    x-skein:
      backup:
        to: nas
        schedule: "off"
        dump: true
`

// TestDumps restores a dump with Skein's own commands, in place and into another stack, on one machine.
func TestDumps(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs Debian's package restic")
	}
	s := &shop{t: t, programs: programs(t), dir: t.TempDir()}
	s.Lab = lab.New(t, "dp", 1, 0)
	s.Setenv("RESTIC_PASSWORD", "open sesame")
	deploy := func(stack, column string) {
		s.must(os.WriteFile(filepath.Join(s.dir, "compose.yaml"), fmt.Appendf(nil, dumpedStack, column), 0o600))
		s.do(manager, "succeeded", "deploy", "--yes", stack)
	}
	sql := func(stack, query, want string) {
		t.Helper()
		s.until(manager, want, "exec", stack+"_db", "--", "psql", "-XAt", "-U", "app", "-d", "shop", "-c", query)
	}
	runPrinted := func(out, pattern string) {
		t.Helper()
		command := regexp.MustCompile(pattern).FindString(out)
		if command == "" {
			t.Fatalf("no %q in:\n%s", pattern, out)
		}
		s.do(manager, "", strings.Fields(command)...)
	}
	const totals = "select ((select count(*) from orders), (select sum(amount) from ledger))"

	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", "-c", "EXPOSE 5432", image(t), "postgres:local")
	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "kept", "restic:"+filepath.Join(t.TempDir(), "repository"))
	s.setTarget("--state-schedule", "off", "--node", s.hostname(manager), "nas", t.TempDir())
	deploy("shop", "price")
	sql("shop", "insert into orders select from generate_series(1, 100); insert into ledger select 10 from orders", "")
	s.do(manager, "", "exec", "shop_web", "--", "sh", "-c", "echo logo >/uploads/logo; chown 7:8 /uploads; chmod 750 /uploads")
	s.do(manager, "backed up", "backup", "run", "--stack", "shop")
	deploy("shop", "tax")
	sql("shop", "delete from orders where id <= 30", "")

	out := s.do(manager, "restored on node", "backup", "restore", "shop_pg")
	sql("shop", totals, "(100,1000)")
	runPrinted(out, `service update --force \w+`)
	sql("shop", "insert into orders (tax) values (1) returning id", "101")
	runPrinted(out, `volume adopt --spare .*`)
	sql("shop", totals, "(70,1000)")

	deploy("staging", "tax")
	s.do(manager, "staging_pg: restored", "backup", "restore", "--into", "staging_pg", "shop_pg")
	sql("staging", totals, "(100,1000)")
	s.shell("", `"$1" -H "$2" backup get shop_uploads | "$1" -H "$2" volume restore --replace staging_uploads -`, s.Binary, "unix://"+s.Nodes[manager].Socket)
	s.do(manager, "logo\n7:8 750", "exec", "staging_web", "--", "sh", "-c", "cat /uploads/logo; stat -c '%u:%g %a' /uploads")

	// The rows of this dump violate its own constraint.
	sql("shop", `create function valid(int) returns bool return true; alter table ledger add check (valid(amount));
		create or replace function valid(int) returns bool return false`, "")
	s.do(manager, "backed up", "backup", "run", "shop_pg")
	s.fails("violates check constraint", "backup", "restore", "shop_pg")
	sql("shop", totals, "(70,1000)")
}
