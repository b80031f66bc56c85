package data

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"skein/test/lib/images"
	"skein/test/lib/lab"
	"skein/test/lib/unpacked"
)

// newShopWithOfficial starts one node with the stand-in for an official image, which it returns for further tags.
func newShopWithOfficial(t *testing.T, cluster, name, tree string, assemble func(context.Context, string, string) (images.Official, error)) (*shop, images.Official) {
	t.Helper()
	lab.NeedRoot(t)
	t.Parallel()

	s := &shop{t: t, dir: t.TempDir()}
	official, err := assemble(t.Context(), t.TempDir(), unpacked.Tree(t, tree))
	s.must(err)
	s.Lab = lab.New(t, cluster, 1, 0)
	s.do(manager, "sha256:", official.ImportArguments(name)...)
	return s, official
}

// stepsOfRefusal runs a command that must be refused for its logins, and returns the commands that it prints, with a password for NEW.
func (s *shop) stepsOfRefusal(password string, args ...string) (steps []string) {
	s.t.Helper()
	out, err := s.try(manager, args...)
	s.t.Log(out)
	if err == nil || !strings.Contains(out, "the database rejects that login") || strings.Contains(out, password) {
		s.t.Fatalf("skein %s: %v, want a refusal without the password", strings.Join(args, " "), err)
	}

	for _, command := range regexp.MustCompile(`skein exec .*`).FindAllString(out, -1) {
		command = strings.ReplaceAll(command, "NEW", password)
		steps = append(steps, strings.Replace(command, "skein", s.Binary+" -H unix://"+s.Nodes[manager].Socket, 1))
	}
	return steps
}

// appOfPostgreSQL has a web that only brings the client psql.
const appOfPostgreSQL = `name: shop
services:
  db:
    image: postgres:17
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: "${DB_PASSWORD}"}
    volumes: ["pg:/var/lib/postgresql/data"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop], interval: 500ms, start_period: 5m}
    deploy: {update_config: {monitor: 1s}}
  web:
    image: postgres:17
    init: true
    command: [sh, -c, "${RELEASE}"]
    environment: {URL: "postgres://shop:${DB_PASSWORD}@db/shop"}
    depends_on: {db: {condition: service_healthy}}
    deploy: {update_config: {monitor: 1s}}
volumes:
  pg: {x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}}
`

func TestPostgreSQLTriesANewPassword(t *testing.T) {
	s, _ := newShopWithOfficial(t, "np", "postgres:17", unpacked.PostgreSQL, images.OfficialPostgreSQL)
	write := func(password, release string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": appOfPostgreSQL, ".env": "DB_PASSWORD=" + password + "\nRELEASE=" + release + "\n"})
	}
	webLogsIn := func() { s.until(manager, "42", "exec", "shop_web", "--", "sh", "-c", `psql "$URL" -Atc 'SELECT 6*7'`) }

	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "--node", s.hostname(manager), "nas", t.TempDir())

	// The image refuses to start without a password. To add one changes no login.
	write("", "sleep 9999")
	s.fails("superuser password is not specified", "deploy", "--yes")
	write("postgres", "sleep 9999")
	s.do(manager, "succeeded", "deploy", "--yes")

	write("second-7Qx", "exit 3")
	steps := s.stepsOfRefusal("second-7Qx", "deploy", "--yes")
	webLogsIn()
	s.shell("ALTER ROLE", steps[0])
	s.fails("the rollback keeps the login that shop_db has accepted", "deploy", "--yes")
	webLogsIn()

	s.do(manager, "backed up", "backup", "run", "shop_pg")

	rotation := []string{"env", "set", "DB_PASSWORD=third-9Zk"}
	s.shell("ALTER ROLE", s.stepsOfRefusal("third-9Zk", rotation...)[0])
	s.do(manager, "succeeded", rotation...)
	webLogsIn()

	s.do(manager, "differ in POSTGRES_PASSWORD", "backup", "restore", "shop_pg")
}

// appOfMariaDB has one database with root's two accounts, and one that has only root@localhost.
const appOfMariaDB = `name: shop
services:
  db: &db
    image: mariadb:11
    environment: {MARIADB_USER: shop, MARIADB_DATABASE: shop, MARIADB_PASSWORD: "${PASSWORD}", MARIADB_ROOT_PASSWORD: "${PASSWORD}"}
    volumes: ["db:/var/lib/mysql"]
    healthcheck: {test: [CMD, test, -S, /run/mysqld/mysqld.sock], interval: 500ms, start_period: 2m}
    deploy: {update_config: {monitor: 1s}}
  local:
    <<: *db
    environment: {MARIADB_ROOT_HOST: localhost, MARIADB_ROOT_PASSWORD: "${PASSWORD}"}
    volumes: ["local:/var/lib/mysql"]
  web:
    image: mariadb:11
    init: true
    command: [sh, -c, "${RELEASE}"]
    environment: {MYSQL_PWD: "${PASSWORD}"}
    deploy: {update_config: {monitor: 1s}}
volumes:
  db: {}
  local: {}
`

func TestMariaDBTriesNewPasswords(t *testing.T) {
	const first, second = "first-3Hv", "second-7Qx"
	s, _ := newShopWithOfficial(t, "nm", "mariadb:11", unpacked.MariaDB, images.OfficialMariaDB)
	write := func(password, release string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": appOfMariaDB, ".env": "PASSWORD=" + password + "\nRELEASE=" + release + "\n"})
	}
	write(first, "sleep 9999")
	s.do(manager, "succeeded", "deploy", "--yes")

	write(second, "exit 3")
	steps := s.stepsOfRefusal(second, "deploy", "--yes")
	if len(steps) != 3 {
		t.Fatalf("want steps for the user and both roots, got %q", steps)
	}
	for _, step := range steps {
		// Those of root ask for its password on a terminal.
		s.shell("", `coproc script -qec "$1" /dev/null; pid=$COPROC_PID
			if [[ $1 == *" -it "* ]]; then read -rd : <&"${COPROC[0]}"; echo "$2" >&"${COPROC[1]}"; fi
			wait "$pid"`, step, first)
	}

	s.fails("the rollback keeps the login that shop_db", "deploy", "--yes")
	for _, user := range []string{"shop", "root"} {
		s.until(manager, "42", "exec", "shop_web", "--", "mariadb", "-h", "db", "-u", user, "-Ne", "SELECT 6*7")
	}
}
