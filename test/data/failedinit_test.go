package data

import (
	"strings"
	"testing"
)

// initEntrypoint does what the official image's does: only an empty directory gets the scripts, on a server that has no TCP port.
const initEntrypoint = `#!/bin/sh
set -e
[ "$1" = postgres ] || exec "$@"
data=/var/lib/postgresql/data
chown postgres $data && chmod 700 $data
if [ ! -s $data/PG_VERSION ]; then
	su postgres -c "/pg/initdb --no-sync -A trust $data" >/dev/null
	start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -D $data -h '' -k /tmp &
	until pg_isready -q; do sleep 0.2; done
	for script in /docker-entrypoint-initdb.d/*.sql; do psql -v ON_ERROR_STOP=1 -f "$script"; done
	kill -INT $! && wait
fi
exec start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -D $data -h '*' -k /tmp
`

const initStack = `name: shop
services:
  db:
    image: postgres:17
    stop_signal: SIGINT
    volumes: ["pg:/var/lib/postgresql/data", "./init:/docker-entrypoint-initdb.d:ro"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, start_period: 5m}
volumes: {pg: {}}
`

// TestAFailedInitScript takes the steps that the failed deploy prints.
func TestAFailedInitScript(t *testing.T) {
	t.Parallel()
	s := newSite(t, "fi", 0)

	parts := t.TempDir()
	s.writeFiles(parts, map[string]string{"bin/docker-entrypoint.sh": initEntrypoint})
	s.shell("", `cd "$1"; cp "$2" image.tar; chmod +x bin/*; tar -rf image.tar ./bin/docker-entrypoint.sh`, parts, image(t))
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg PGHOST=/tmp PGUSER=postgres",
		"-c", `ENTRYPOINT ["docker-entrypoint.sh"]`, "-c", `CMD ["postgres"]`, parts+"/image.tar", "postgres:17")

	const dump = "create table users ();\nalter table users owner to shop;\ncreate table orders ();\n"
	s.writeFiles(s.dir, map[string]string{"compose.yaml": initStack, "init/dump.sql": dump})

	out, err := s.try(manager, "deploy", "--yes")
	t.Log(out)
	for _, want := range []string{"crashed in its first start", `role "shop" does not exist`, "skein scale shop_db=0", "skein volume reset shop_pg"} {
		if err == nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Fatalf("the deploy ends with %v, and must fail with %q", err, want)
		}
	}
	for _, command := range [][]string{{"status"}, {"why", "shop_db"}} {
		s.poll(command[0]+" names the problem", func() (bool, string) {
			out, _ := s.try(manager, command...)
			return strings.Contains(out, "crashed in its first start"), out
		})
	}

	s.writeFiles(s.dir, map[string]string{"init/dump.sql": "create role shop;\n" + dump})
	s.fails("--allow shop_pg", "deploy", "--yes")

	s.do(manager, "", "scale", "shop_db=0")
	s.do(manager, "", "volume", "reset", "shop_pg")
	s.do(manager, "succeeded", "deploy", "--yes")
	s.do(manager, "0 rows", "exec", "shop_db", "--", "psql", "-c", "table orders")
	s.do(manager, "No problem", "why", "shop_db")
}
