package data

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/test/lib/images"
	"skein/test/lib/lab"
)

var sanity = flag.String("csi-sanity", "", "binary of csi-sanity, with which TestClusterVolumes checks the tests' own driver first")

const driverStack = `services:
  driver:
    image: loopdisk:local
    command: [/loopdisk]
    privileged: true
    labels: {skein.csi.driver: loopdisk, skein.csi.fence: detach}
    environment: {NODE: "{{.Node.Hostname}}"}
    volumes: ["%s:/pool"]
    deploy: {mode: global, update_config: {monitor: 1s}}
`

const diskStack = `services:
  db:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    stop_grace_period: 1m
    ports: ["0.0.0.0:5432:5432"]
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
    deploy:
      placement: {constraints: [node.role==worker]}
      update_config: {monitor: 1s}
volumes:
  pg:
    driver: loopdisk
    x-cluster-spec:
      access_mode: {mount_volume: {fs_type: ext4}}
      capacity_range: {required_bytes: 4G}
`

// assembleDriver makes a root file system of $1, which has the driver, by adding the programs that it calls.
const assembleDriver = `set -e
cd "$1"
files="$(command -v mkfs.ext4) $(command -v mkfs.xfs) $(command -v xfs_growfs)"
cp -L --parents $files /etc/mke2fs.conf $(ldd $files | grep -o '/[^ :]* (' | tr -d '(' | sort -u) .
tar -cf ../driver.tar .
`

// TestClusterVolumes follows docs/guides/cluster-volumes.md.
func TestClusterVolumes(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	s := &shop{t: t, programs: programs(t), dir: t.TempDir()}
	root, pool := filepath.Join(s.dir, "root"), t.TempDir()
	s.must(os.Mkdir(root, 0o755))
	s.must(images.Build(t.Context(), filepath.Join(root, "loopdisk"), "skein/test/data/loopdisk"))
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", assembleDriver, "sh", root).CombinedOutput(); err != nil {
		t.Fatalf("assemble the driver, which needs Debian's packages e2fsprogs and xfsprogs: %v\n%s", err, out)
	}
	t.Cleanup(func() { // after the cluster: a failure leaves disks attached
		_ = exec.Command("sh", "-c", `for disk in "$1"/*.disk; do losetup -nO NAME -j "$disk" | xargs -r losetup -d; done`, "sh", pool).Run()
	})
	s.Lab = lab.New(t, "csi", 1, 2)
	if *sanity != "" {
		s.shell("0 Failed", `mkdir sanity; export CSI_ENDPOINT=unix://$PWD/socket; root/loopdisk -pool sanity -node n 2>sanity.log & trap "kill $!" EXIT
			"$1" -csi.endpoint "$CSI_ENDPOINT" -csi.mountdir "$PWD/target" -csi.stagingdir "$PWD/staging" -ginkgo.no-color`, *sanity)
	}
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/usr/sbin:/sbin", "driver.tar", "loopdisk:local")
	s.must(os.WriteFile(filepath.Join(s.dir, "driver.yaml"), fmt.Appendf(nil, driverStack, pool), 0o600))
	s.must(os.WriteFile(filepath.Join(s.dir, "compose.yaml"), []byte(diskStack), 0o600))
	s.do(manager, "succeeded", "deploy", "--yes", "-f", "driver.yaml", "storage")
	s.do(manager, "volume shop_pg: created empty", "deploy", "--yes", "shop")
	s.sql("create table orders (id int primary key)")
	if files := s.sql("select pg_ls_dir('/data')"); strings.Contains(files, "lost+found") {
		t.Errorf("a new volume has %s", files)
	}
	s.fill()

	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { s.write(ctx) })
	node, container := s.check()
	s.withDockerCLI()
	if *allFaults {
		s.withoutManagers(container)
	}
	s.do(manager, "", "node", "update", "--availability", "drain", s.hostname(node))
	s.started(otherWorker(node))
	s.awaitNoDriver(node)
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(node))
	for _, f := range s.faults() {
		node, _ = s.check()
		s.until(manager, "3/3", "service", "ls", "--filter", "name=storage")
		began := time.Now()
		s.must(f.begin(node))
		t.Logf("=== %s: the database started elsewhere after %v", f.name, s.started(otherWorker(node)).Sub(began))
		s.must(f.end(node))
		s.awaitOneServer(node)
	}
	s.check()
	cancel()
	s.fails("in use by service shop_db", "volume", "rm", volume)
	s.do(manager, "Deleting volume shop_pg of the driver loopdisk", "stack", "rm", "--volumes", "shop")
	if left, _ := filepath.Glob(pool + "/*.disk"); left != nil {
		t.Errorf("the driver still has %v", left)
	}
	for node := range s.Nodes {
		s.Eventually(lab.Patience, "nothing is mounted on "+s.hostname(node), func() (bool, string) {
			mounts, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", s.Nodes[node].PID))
			return err == nil && !strings.Contains(string(mounts), "/staging"), string(mounts)
		})
	}
}

func (s *shop) awaitNoDriver(node int) {
	s.t.Helper()
	s.poll("the drained node has stopped its driver", func() (bool, string) {
		out, err := s.try(node, "ps", "-q")
		return err == nil && out == "", out
	})
}

// withDockerCLI uses a volume of a group as Docker's manual does.
func (s *shop) withDockerCLI() {
	s.Must(manager, "volume", "create", "--driver", "loopdisk", "--type", "mount", "--group", "notes", "--required-bytes", "320M", "note1")
	s.Must(manager, "service", "create", "-d", "--name", "notes", "--replicas", "2", "--stop-signal", "KILL", "--mount", "type=cluster,src=group:notes,dst=/notes",
		"postgres:local", "sh", "-c", "echo started >>/notes/log; exec sleep 1d")
	s.until(manager, "no cluster volume of the group notes is free", "service", "ps", "--no-trunc", "notes")
	s.Must(manager, "service", "scale", "-d", "notes=1")
	s.until(manager, "started", "exec", "notes", "--", "cat", "/notes/log")
	if out := s.Must(manager, "volume", "ls", "--cluster"); !strings.Contains(out, "in use (1 node)") {
		s.t.Errorf("docker volume ls --cluster:\n%s", out)
	}
	s.do(manager, "Expanding", "volume", "grow", "note1", "2G")
	s.until(manager, "1.9G", "exec", "notes", "--", "df", "-h", "/notes")
	s.Must(manager, "volume", "update", "--availability", "drain", "note1")
	s.until(manager, "has the availability drain", "service", "ps", "--no-trunc", "notes")
	s.until(manager, "detached", "volume", "ls", "--cluster", "--filter", "name=note1")
	s.Must(manager, "volume", "update", "--availability", "active", "note1")
	s.until(manager, "started\nstarted", "exec", "notes", "--", "cat", "/notes/log")
	s.Must(manager, "service", "rm", "notes")
	s.Must(manager, "volume", "rm", "note1")
}
