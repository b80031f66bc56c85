package data

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"skein/manager/api/backup/destination/s3test"
	"skein/test/lib/lab"
)

var (
	snapshots = flag.Int("snapshots", 1, "how many backups TestBackups makes and proves under pgbench")
	scale     = flag.Int("scale", 1, "pgbench's scale: 70 is 1 GB")
	minio     = flag.String("minio", "", "binary of MinIO, for TestBackups in place of the tests' own S3 server")
)

const savedStack = `services:
  db:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    ports: ["0.0.0.0:5432:5432"]
    volumes: ["pg:/data", "notes:/notes"]
    secrets: [word]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
    deploy:
      placement: {constraints: [node.hostname!=%s]}
      update_config: {monitor: 1s}
secrets: {word: {file: word}}
volumes:
  pg:
    x-skein:
      backup: {schedule: "off", freeze: 1m, %s}
  notes: %s
`

// TestBackups follows docs/guides/backups.md with each kind of target, and then loses all machines.
func TestBackups(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	for _, program := range []string{"age", "restic"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("needs Debian's package " + program)
		}
	}
	s := &shop{t: t, programs: programs(t), dir: t.TempDir()}
	s.Lab = lab.New(t, "bk", 1, 1)
	s.serveS3()
	s.Setenv("RESTIC_PASSWORD", "open sesame")
	s.must(os.WriteFile(filepath.Join(s.dir, "word"), []byte("swordfish"), 0o600))
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.saveTo(`there is no backup target nas`, "to: nas", "{}", "--allow", "nas")
	s.do(manager, "shop_notes", "exec", "shop_db", "--", "sh", "-c", "echo shop_notes | tee /notes/name")
	s.fails("have no backup", "doctor", "--offline") // for the target
	s.sql("create table orders (id int primary key)")

	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { s.write(ctx) })
	for _, step := range []func(*shop){inDirectory, asDump, inRepository, loseAll} {
		s.check()
		step(s)
	}
	s.check()

	s.RestartManagersAndCutPower()
	s.check()
}

func (s *shop) saveTo(want, policy, notes string, flags ...string) {
	s.t.Helper()
	s.must(os.WriteFile(filepath.Join(s.dir, "compose.yaml"), fmt.Appendf(nil, savedStack, s.hostname(manager), policy, notes), 0o600))
	s.do(manager, want, append([]string{"deploy", "--yes", "shop"}, flags...)...)
}

func (s *shop) setTarget(args ...string) {
	s.t.Helper()
	s.do(manager, "", append([]string{"backup", "target", "set", "--recovery-key", "recovery.key"}, args...)...)
}

// fails runs a command that must fail and print a text.
func (s *shop) fails(want string, args ...string) {
	s.t.Helper()
	if out, err := s.try(s.entry, args...); err == nil || !strings.Contains(out, want) {
		s.t.Fatalf("skein %s: %v, want a failure with %q in:\n%s", strings.Join(args, " "), err, want, out)
	}
}

// shell runs programs that are not ours.
func (s *shop) shell(want, script string, args ...string) {
	s.t.Helper()
	cmd := s.command("bash", append([]string{"-eo", "pipefail", "-c", script, "bash"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
		s.t.Fatalf("%s: %v, want %q in:\n%s", script, err, want, out)
	}
}

// prove makes a backup while rows are written, and has a second server find all in it that were acknowledged before.
func (s *shop) prove() {
	s.t.Helper()
	rows := s.acknowledged()
	s.do(manager, "backed up", "backup", "run", volume)
	var ranges []string // a list of all rows would outgrow an argument
	for i, first := 0, 0; i < len(rows); i++ {
		if i+1 == len(rows) || rows[i+1] != rows[i]+1 {
			ranges, first = append(ranges, fmt.Sprintf("id between %d and %d", rows[first], rows[i])), i+1
		}
	}
	check := fmt.Sprintf(`export PGHOST=/tmp PGUSER=postgres; /pg/pg_amcheck --install-missing --heapallindexed postgres &&
		[ "$(/pg/psql -XAtc 'select count(*) from orders where %s')" = %d ]`, strings.Join(ranges, " or "), len(rows))
	s.do(manager, "the health check and the check have passed", "backup", "verify", volume, "--", "sh", "-c", check)
}

func (s *shop) fill() {
	if out, err := s.client(s.t.Context(), "pgbench", "-i", "-q", "-s", fmt.Sprint(*scale)); err != nil {
		s.t.Fatalf("pgbench: %v\n%s", err, out)
	}
}

func (s *shop) underLoad(f func()) {
	s.fill()
	ctx, cancel := context.WithCancel(s.t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	load.Go(func() {
		if out, err := s.client(ctx, "pgbench", "-n", "-c", "2", "-R", "200", "-T", "86400"); ctx.Err() == nil {
			s.t.Errorf("pgbench has ended: %v\n%s", err, out)
		}
	})
	f()
}

// goBack makes a mistake after a backup, and undoes it.
func (s *shop) goBack() {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.do(manager, "backed up", "backup", "run", volume)
	s.sql("delete from orders")
	s.do(manager, "kept as "+volume+".before-", "backup", "restore", volume)
}

func inDirectory(s *shop) {
	dir := s.t.TempDir()
	s.fails("there is no directory", "backup", "target", "set", "--recovery-key", "recovery.key", "--node", s.hostname(manager), "nas", dir+"/typo")
	s.setTarget("--node", s.hostname(manager), "nas", dir)
	s.underLoad(func() {
		for range *snapshots {
			s.prove()
		}
	})
	s.fails("exited with 3", "backup", "verify", volume, "--", "sh", "-c", "exit 3")
	s.shell("_data/pg/PG_VERSION", `age -d -i recovery.key "$(ls "$1"/volume-* | tail -1)" | tar --zstd -t`, dir)
	s.do(manager, "host all all all trust", "backup", "get", volume, "pg/pg_hba.conf")
	s.do(manager, "restored on node", "backup", "restore", "--as", "trial", volume)
	s.shell("host all all all trust", `"$1" -H "$2" volume backup trial - | tar --zstd -xO --wildcards '*/pg/pg_hba.conf'`, s.Binary, "unix://"+s.Nodes[manager].Socket)
	s.fails("there is no such backup", "backup", "restore", "--at", "1d", volume)

	s.must(os.Rename(dir+"/.skein-target", dir+"/away")) // as if its disk were not mounted
	s.fails("mount its disk", "backup", "run", volume)
	s.until(manager, "mount its disk", "alert", "ls")
	s.must(os.Rename(dir+"/away", dir+"/.skein-target"))
	s.goBack()
	for node := range s.Nodes {
		if left := s.do(node, "", "ps", "--all", "-q", "--filter", "name=verify") + s.do(node, "", "volume", "ls", "-q", "--filter", "label=com.docker.volume.anonymous"); left != "" {
			s.t.Errorf("verifications have left %s", left)
		}
	}
}

func asDump(s *shop) {
	s.saveTo("succeeded", "to: nas, dump: [/pg/pg_dump, -h, /tmp, -U, postgres, -t, orders]", "{}")
	s.do(manager, `to "nas"`, "backup", "run", volume)
	s.do(manager, "database dump complete", "backup", "get", volume)
}

func inRepository(s *shop) {
	repository := filepath.Join(s.t.TempDir(), "repository")
	s.setTarget("--state-schedule", "off", "kept", "restic:"+repository)
	s.saveTo("succeeded", "to: kept", "{}")
	s.prove()
	s.goBack()
	s.shell("no errors were found", `restic --no-cache -r "$1" check --read-data`, repository)
}

func loseAll(s *shop) {
	const bucket = "s3://" + s3test.Name + "/shop/"
	s.setTarget("offsite", bucket)
	s.saveTo("succeeded", "to: offsite", `{x-skein: {backup: {to: offsite, schedule: "off"}}}`)
	s.do(manager, "", "backup", "target", "rm", "nas")
	s.do(manager, "", "backup", "target", "rm", "kept")
	s.shell("", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -addext subjectAltName=DNS:shop.example.com -keyout own.key -out own.pem")
	s.do(manager, "shop.example.com", "certificate", "add", "own.pem", "own.key")
	certificate := s.do(manager, "", "certificate", "inspect", "--format", "{{.Serial}}", "shop.example.com")
	s.writing.Lock()
	defer s.writing.Unlock()
	s.do(manager, "shop_notes, shop_pg: backed up", "backup", "run", "--all")
	for _, n := range slices.Clone(s.Nodes) {
		s.must(s.Kill(n))
	}
	_, err := s.Spare(s.t.Context(), "worker")
	s.must(err)
	s.entry = len(s.Nodes) - 1

	s.do(s.entry, "restored", "swarm", "restore", "--recovery-key", "recovery.key", bucket)
	s.do(s.entry, "restored on node", "backup", "restore", "--all")
	s.fails("may be a drill", "backup", "run", volume)
	s.do(s.entry, "", "backup", "resume")
	s.until(s.entry, "swordfishshop_notes", "exec", "shop_db", "--", "cat", "/run/secrets/word", "/notes/name")
	s.do(s.entry, certificate, "certificate", "inspect", "--format", "{{.Serial}}", "shop.example.com")
	s.do(s.entry, `to "offsite"`, "backup", "run", volume)
}

// serveS3 offers a bucket where the nodes reach it, and names it in the shop's environment.
func (s *shop) serveS3() {
	fake := s3test.Start(s.t)
	address := net.JoinHostPort(s.HostAddr().String(), "9000") // of this cluster alone
	for _, v := range append(fake.Env(), "AWS_ENDPOINT_URL=http://"+address) {
		name, value, _ := strings.Cut(v, "=")
		s.Setenv(name, value)
	}
	if *minio == "" {
		ln, err := net.Listen("tcp", address)
		s.must(err)
		server := &http.Server{Handler: fake, ReadHeaderTimeout: lab.Patience}
		go func() { _ = server.Serve(ln) }()
		s.t.Cleanup(func() { server.Close() })
		return
	}
	dir := s.t.TempDir()
	s.must(os.Mkdir(filepath.Join(dir, s3test.Name), 0o700))
	cmd := exec.CommandContext(s.t.Context(), *minio, "server", "--quiet", "--address", address, dir)
	cmd.Env = []string{"HOME=" + s.dir, "MINIO_ROOT_USER=" + s3test.KeyID, "MINIO_ROOT_PASSWORD=" + s3test.Secret, "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	s.must(cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
}
