package data

import "testing"

// oneOffStack runs on the worker, so all output crosses from one node to another.
const oneOffStack = `x-app: &app
  image: postgres:local
  deploy: {update_config: {monitor: 1s}, placement: {constraints: [node.role==worker]}}
services:
  db:
    <<: *app
    command: [/serve]
    stop_signal: SIGINT
    environment: {PGHOST: db, PGUSER: postgres}
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
  web:
    <<: *app
    init: true
    command: [sleep, "99999"]
    environment: {PGHOST: db, PGUSER: postgres, VERSION: "${VERSION:-1}"}
    secrets: [key]
    volumes: ["files:/files", "/uploads"]
volumes: {pg: {}, files: {}}
secrets: {key: {file: key}}
`

// oneOffPrelude has the functions of the scripts below.
const oneOffPrelude = `binary=$1 host=$2
skein() { timeout 300 "$binary" -H "$host" "$@"; }
run() { skein run --like shop_web "$@"; }
sql() { skein exec shop_db -- psql -XAtc "$@"; }
await() { for _ in $(seq 600); do "$@" && return; sleep 0.2; done; return 1; }
exits() { local want=$1 got=0; shift; "$@" || got=$?; [ "$got" = "$want" ]; }
set -E; trap 'echo "failed: $BASH_COMMAND" >&2' ERR
noise='head -c $0 /dev/urandom >/tmp/noise; md5sum </tmp/noise >&2; cat /tmp/noise'
: >out
`

type oneOffCase struct{ name, script, want string }

var oneOffsOfStreams = []oneOffCase{
	{name: "binary output", script: `run -- sh -c "$noise" 3000000 2>out | md5sum >sum; cmp out sum`},
	{name: "input", script: `seq 99999 | run -i -- cat | cmp - <(seq 99999)`},
	{name: "terminal", script: `run -t -- tty`, want: "/dev/pts/0\r\n"},
	{name: "exit code", script: `exits 3 run -- sh -c 'exit 3' 2>out; [ ! -s out ]`},
	{name: "unknown program", script: `exits 125 skein run --like shop_db -- nothing 2>out; exits 1 grep incomplete out; cat out`, want: "not found"},
	{name: "closed output", script: `run -- sh -c 'exec >&- 2>&-; sleep 3'`},
	{name: "head", script: `exits 141 run -- seq 999999 | head -1`},
	{name: "full disk", script: `exits 125 run -- echo row >/dev/full`, want: "no space left"},
}

func (s *site) deployOneOffStack() {
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", image(s.t), "postgres:local")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": oneOffStack, "key": "sesame"})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
}

func (s *site) playOneOffs(t *testing.T, cases ...oneOffCase) {
	defer func() { s.t = t }()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s.t = t
			s.shell(c.want, oneOffPrelude+c.script, s.Binary, "unix://"+s.Nodes[manager].Socket)
		})
	}
}

func TestOneOffCommands(t *testing.T) {
	t.Parallel()
	s := newSite(t, "oo", 1)
	s.deployOneOffStack()

	s.playOneOffs(t, oneOffsOfStreams...)
	s.playOneOffs(t, []oneOffCase{
		{name: "named volume", want: "migrated", script: `
			run -- sh -c 'echo migrated >/files/schema'
			skein exec shop_web -- cat /files/schema`},
		{name: "anonymous volume", want: "photo\nthumbnail", script: `
			skein exec shop_web -- sh -c 'echo photo >/uploads/a'
			await run -- test -e /uploads/a # The node reports the first write within a second.
			run -- sh -c 'echo thumbnail >/uploads/b'
			skein exec shop_web -- cat /uploads/a /uploads/b`},
		{name: "import through deploys", want: "1000|sesame", script: `
			sql 'create table imported (n int, key text)'
			run -- sh -ec 'rows() { seq 500 | sed "s/$/,$(cat /run/secrets/key)/"; }
				echo begun
				{ rows; until psql -c "table go" >/dev/null 2>&1; do sleep 1; done; rows; } | psql -c "copy imported from stdin csv"' >out &
			await grep -q begun out
			VERSION=2 skein deploy --strict shop 2>&1 | grep 'one-off command keeps running'
			skein stack rollback shop
			echo other | skein secret update --detach shop_key -
			skein stack deploy --prune --detach=false -c compose.yaml shop
			skein restart shop_web
			skein status shop | exits 1 grep -e -run-
			sql 'create table go ()'
			wait $!
			sql 'select count(*), key from imported group by key'`},
		{name: "dump of 100 MB", script: `
			sql 'create table big as select n, repeat(md5(n::text), 32) body from generate_series(1, 100000) n' -c 'create database restored'
			skein run --like shop_db -- pg_dump -Fc -Z0 >dump
			[ "$(stat -c %s dump)" -gt 100000000 ]
			run -i -- pg_restore --exit-on-error -d restored <dump
			rm dump
			sum='select count(*), sum(hashtext(body)) from big'
			[ "$(sql "$sum")" = "$(sql "$sum" -d restored)" ]`},
		{name: "readers pause for a minute", script: `
			slowly() { run "${@:2}" -- sh -c "$noise" "$1" 2>"want$1" | { sleep 65; md5sum >"got$1"; }; cmp "want$1" "got$1"; }
			slowly 40000000 & plain=$!
			slowly 40000001 -i & console=$!
			slowly 500000 # This command ends during the pause.
			wait $plain
			wait $console`},
		{name: "detach", want: "Detached", script: `
			{ await grep -q begun out; printf '\x10\x11'; await grep -q Detached out; } |
				script -qefc "$binary -H $host run -it --like shop_web -- sh -c 'echo begun; sleep 5'" /dev/null | tee out`},
		{name: "late client", want: "early\nthe command has succeeded", script: `
			node=$(skein node ls -q -f role=worker)
			skein node update --availability pause "$node"
			"$binary" -H "$host" run --like shop_web -- sh -c 'echo early; psql -qc "create table ran ()"' >out 2>&1 &
			await grep -q waiting out
			kill -STOP $!
			skein node update --availability active "$node"
			await sql 'table ran' 2>/dev/null
			kill -CONT $!
			exits 125 wait $!
			cat out`},
	}...)

	s.restartDuringOneOff(t)
	s.playOneOffs(t, oneOffCase{name: "the restart was announced", script: `cat cut`, want: "for the command to end"})

	s.playOneOffs(t, oneOffCase{name: "stop and removal", script: `
		run -- sh -c 'echo begun; sleep 999' >out 2>&1 &
		await grep -q begun out
		skein stack stop shop
		exits 143 wait $!
		skein stack start shop
		skein service ls | exits 1 grep -e -run-
		run -- sh -c 'echo again; sleep 999' >out 2>&1 &
		await grep -q again out
		skein stack rm shop
		exits 125 wait $!`})
}

// restartDuringOneOff cuts a command's stream by a restart of its node's daemon.
func (s *site) restartDuringOneOff(t *testing.T) {
	// A test's cluster has no grace period, so a restart of four seconds would count as a lost node and stop the command.
	s.do(manager, "", "cluster", "set", "node.down-grace=5m")

	s.playOneOffs(t, oneOffCase{name: "before a restart", script: `
		{ run -- sh -c 'echo begun; until psql -c "table back"; do sleep 1; done' || echo "exit code $?"; } >cut 2>&1 &
		await grep -q begun cut`})

	s.stop(s.Nodes[1])
	s.must(s.Start(t.Context(), s.Nodes[1]))

	s.playOneOffs(t, oneOffCase{name: "after a restart", want: "the command has succeeded, but", script: `
		await sql 'create table back ()'
		await grep -q 'exit code 125' cut
		job=$(sed -n 's/.*skein service logs --raw //p' cut)
		skein service logs --raw "$job" 2>&1 | grep '0 rows'
		skein service rm "$job"
		cat cut`})
}
