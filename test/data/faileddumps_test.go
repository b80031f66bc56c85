package data

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"skein/test/lib/skip"
)

const pipedDumpStack = `services:
  db: {image: "db:1", init: true, command: [sleep, "99999"], volumes: ["data:/data"], deploy: {update_config: {monitor: 1s}}}
volumes:
  data: {x-skein: {backup: {to: kept, keep: 1, dump: [sh, -c, "cat /data/rows | gzip"]}}}
`

// TestFailedDumpsInRestic breaks the tool before a pipe. Restic lists no sizes, so it is the harder kind of target.
func TestFailedDumpsInRestic(t *testing.T) {
	t.Parallel()
	skip.WithoutProgram(t, "restic")
	s := newSite(t, "fd", 0)
	s.Setenv("RESTIC_PASSWORD", "open sesame")
	s.importBusybox("db:1")
	s.do(manager, "", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "kept", "restic:"+filepath.Join(t.TempDir(), "repository"))
	s.writeFiles(s.dir, map[string]string{"compose.yaml": pipedDumpStack})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")

	inTask := func(script string) { s.do(manager, "", "exec", "shop_db", "--", "sh", "-c", script) }
	wantDumps := func(count int) (listed string) {
		t.Helper()
		listed = s.do(manager, "", "backup", "ls", "shop_data")
		if got := strings.Count(listed, "dump-shop_data@"); got != count {
			t.Fatalf("%d dumps, want %d:\n%s", got, count, listed)
		}
		return listed
	}

	inTask("head -c 20000 /dev/urandom >/data/rows")
	s.do(manager, "backed up", "backup", "run", "shop_data")

	inTask("rm /data/rows")
	s.fails("an empty gzip stream", "backup", "run", "shop_data")

	inTask("echo '-- no tables' >/data/rows")
	s.do(manager, "shrunk sharply", "backup", "run", "shop_data")
	s.until(manager, "shrunk sharply", "alert", "ls")
	s.fails("shrunk sharply", "backup", "verify", "shop_data")

	remove := regexp.MustCompile(`backup\s+rm\s+--at\s+\S+\s+shop_data`).FindString(wantDumps(2))
	s.do(manager, "removed the dump", strings.Fields(remove)...)
	wantDumps(1)
	s.do(manager, "verified", "backup", "verify", "shop_data")
	if status := s.do(manager, "shop_data", "backup", "status"); strings.Contains(status, "shrunk") {
		t.Errorf("the problem has outlasted the removal:\n%s", status)
	}
}
