package data

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// stackWithPassword has a database that trusts only its local socket, and reads its password once, as the official image does.
const stackWithPassword = `services:
  db:
    image: postgres:local
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD_FILE: /run/secrets/password, PGDATA: /data/pg, PGHOST: /tmp}
    secrets: [password]
    command:
      - sh
      - -ec
      - |
        if [ ! -d /data/pg ]; then
          mkdir /data/pg && chown postgres /data/pg
          su postgres -c '/pg/initdb --no-sync --wal-segsize 1 --auth-local trust --auth-host scram-sha-256 --pwfile /run/secrets/password -U app /data/pg'
        fi
        exec start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -D /data/pg -k /tmp -h 127.0.0.1 -c jit=off -c fsync=off
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, pg_isready], interval: 1s, start_period: 5m}
    deploy: {update_config: {monitor: 1s}}
secrets:
  password: {file: ./%s.password}
volumes:
  pg: {x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}}
`

// TestRestoreIntoAnotherStackPrintsTheFixForItsPassword runs the command that the restore prints.
func TestRestoreIntoAnotherStackPrintsTheFixForItsPassword(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	s := &shop{t: t, programs: programs(t), dir: t.TempDir()}
	s.Lab = lab.New(t, "lg", 1, 0)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", image(t), "postgres:local")
	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "--node", s.hostname(manager), "nas", t.TempDir())
	for stack, password := range map[string]string{"shop": "hidden", "staging": `hidden's "other" $one\`} {
		s.must(os.WriteFile(filepath.Join(s.dir, stack+".password"), []byte(password+"\n"), 0o600))
		s.must(os.WriteFile(filepath.Join(s.dir, "compose.yaml"), fmt.Appendf(nil, stackWithPassword, stack), 0o600))
		s.do(manager, "succeeded", "deploy", "--yes", stack)
	}
	logIn := []string{"exec", "staging_db", "--", "sh", "-c", `PGPASSWORD=$(cat /run/secrets/password) psql -h 127.0.0.1 -U app -d postgres -Atc 'select 6*7'`}

	s.do(manager, "backed up", "backup", "run", "shop_pg")
	out := s.do(manager, "differ in POSTGRES_PASSWORD_FILE", "backup", "restore", "--into", "staging_pg", "shop_pg")
	if strings.Contains(out, "hidden") {
		t.Errorf("the restore prints a password:\n%s", out)
	}
	s.fails("password authentication failed", logIn...)

	printed := regexp.MustCompile(`echo "ALTER .*`).FindString(out)
	s.shell("ALTER ROLE", strings.Replace(printed, "skein", `"$1" -H "$2"`, 1), s.Binary, "unix://"+s.Nodes[manager].Socket)
	s.do(manager, "42", logIn...)
}
