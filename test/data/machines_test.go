package data

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

// site is a shop whose project lies in a directory that stands for /srv. Development nodes share this machine's file system, so without
// separateDisks a task would find its folders on any node.
type site struct {
	*shop
	srv   string // The test itself sees the laptop's files there.
	disks string // has each node's own srv, by host name
}

func newSite(t *testing.T, name string, workers int) *site {
	t.Helper()
	return newSiteOfBinary(t, lab.Binary(t), name, workers)
}

// newSiteOfBinary uses a binary for the daemons and as the command line.
func newSiteOfBinary(t *testing.T, binary, name string, workers int) *site {
	t.Helper()
	// The directories are made first, so that they are removed after the cluster.
	s := &site{srv: t.TempDir(), disks: t.TempDir()}
	s.shop = &shop{t: t, dir: filepath.Join(s.srv, "shop")}
	s.must(os.Mkdir(s.dir, 0o755))
	s.Lab = lab.NewOfRelease(t, binary, name, 1, workers)
	return s
}

// launcher stands in for the binary of the nodes. It mounts a node's own directory before its daemon starts, as /etc/fstab would.
const launcher = `#!/bin/sh -e
srv=%q disks=%q
if [ "$1" = daemon ]; then
	[ "$2" = --hostname ]
	mkdir -p "$disks/$3"
	[ "$srv" -ef "$disks/$3" ] || mount --bind "$disks/$3" "$srv"
fi
exec %q "$@"
`

// separateDisks gives each node its own srv, which survives its restarts. Nodes that are added later get an empty one.
func (s *site) separateDisks() {
	s.t.Helper()
	s.install(s.Binary, s.Nodes...)
}

// install restarts the daemons of some nodes with a binary, on separate disks.
func (s *site) install(binary string, nodes ...*dev.Node) {
	s.t.Helper()
	s.launchWith(binary)
	for _, n := range nodes {
		s.stop(n)
		s.must(s.Start(s.t.Context(), n))
	}
	s.awaitNodes()
}

// launchWith has the daemons that start from now on run a binary, on separate disks.
func (s *site) launchWith(binary string) {
	s.t.Helper()
	s.Cluster.Binary = filepath.Join(s.disks, "launcher")
	s.must(writeExecutable(s.Cluster.Binary, fmt.Appendf(nil, launcher, s.srv, s.disks, binary)))
}

// allowSlowRestarts stands in for the grace period of "skein upgrade". A test's cluster has none, so a daemon that takes three seconds to
// restart would lose its tasks. The period is short enough for a test to wait for a failover afterwards.
func (s *site) allowSlowRestarts() {
	s.t.Helper()
	s.do(manager, "", "cluster", "set", "node.down-grace=20s")
}

// writeExecutable keeps other tests from forking meanwhile. Their child would inherit the open file, and running that would fail with
// "text file busy".
func writeExecutable(path string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o755)
}

func (s *shop) awaitNodes() {
	s.t.Helper()
	s.until(manager, strings.Repeat("Ready\n", len(s.Nodes)), "node", "ls", "--format", "{{.Status}}")
}

// projectOn returns where the test finds what a node has at the project's path.
func (s *site) projectOn(node int) string {
	return filepath.Join(s.disks, s.hostname(node), filepath.Base(s.dir))
}

func (s *shop) writeFiles(dir string, contents map[string]string) {
	s.t.Helper()
	for name, content := range contents {
		path := filepath.Join(dir, name)
		s.must(os.MkdirAll(filepath.Dir(path), 0o755))
		s.must(os.WriteFile(path, []byte(content), 0o644))
	}
}

// importBusybox makes a small image with further lines of a Dockerfile. It has the file /data/shipped, and its own name in /release.
func (s *shop) importBusybox(name string, instructions ...string) {
	s.t.Helper()
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		s.t.Skip("needs Debian's package busybox-static")
	}
	dir := s.t.TempDir()
	s.shell("", `cd "$1"; mkdir bin data; cp "$2" bin; echo shipped >data/shipped; echo "$3" >release
		for program in sh sleep cat grep tee ls; do ln -s busybox "bin/$program"; done
		tar -cf image.tar bin data release`, dir, busybox, name)
	args := []string{"import", "-c", "ENV PATH=/bin"}
	for _, instruction := range instructions {
		args = append(args, "-c", instruction)
	}
	s.do(manager, "sha256:", append(args, filepath.Join(dir, "image.tar"), name)...)
}

// backUpToDirectory sets the target "nas", on the manager.
func (s *shop) backUpToDirectory() {
	s.t.Helper()
	s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.setTarget("--state-schedule", "off", "--node", s.hostname(manager), "nas", s.t.TempDir())
}

// replica is a running container.
type replica struct {
	node *dev.Node
	id   string
}

// replicas asks the nodes that have power what they run, for Skein or for Compose. The keys are the names of the services in the file.
func (s *shop) replicas() map[string][]replica {
	s.t.Helper()
	found := map[string][]replica{}
	for _, n := range s.Nodes {
		if n.PID == 0 {
			continue
		}
		api, err := n.Client()
		s.must(err)
		list, err := api.ContainerList(s.t.Context(), client.ContainerListOptions{Filters: client.Filters{}.Add("status", "running")})
		api.Close()
		s.must(err)
		for _, c := range list.Items {
			service, isTask := strings.CutPrefix(c.Labels["com.docker.swarm.service.name"], "shop_")
			if !isTask {
				service = c.Labels["com.docker.compose.service"]
			}
			found[service] = append(found[service], replica{node: n, id: c.ID})
		}
	}
	return found
}

// run returns what a script prints in the container, its errors included. It uses the API, because a test that starts the command line
// hundreds of times is slow.
func (r replica) run(ctx context.Context, script string) (string, error) {
	api, err := r.node.Client()
	if err != nil {
		return "", err
	}
	defer api.Close()
	created, err := api.ExecCreate(ctx, r.id, client.ExecCreateOptions{Cmd: []string{"sh", "-c", script}, TTY: true, AttachStdout: true})
	if err != nil {
		return "", err
	}
	attached, err := api.ExecAttach(ctx, created.ID, client.ExecAttachOptions{TTY: true})
	if err != nil {
		return "", err
	}
	defer attached.Close()
	out, err := io.ReadAll(attached.Reader)
	return strings.TrimSpace(string(out)), err
}
