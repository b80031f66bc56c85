package data

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

// The stack has a single writer, a volume group, replicas with a copy on each node, a bind, a secret, and an image with a VOLUME. Each task
// leaves its host name in a volume that it finds empty.
const formerStack = `x-app: &app
  image: app:built
  init: true
  command: [sh, -c, '[ -s /data/first ] || busybox hostname >/data/first; [ -s /own/first ] || busybox hostname >/own/first; exec sleep 99999']
  environment: [VERSION]
  secrets: [token]
  deploy: &deploy
    labels: {skein.node.down-grace: 5m}
    update_config: {monitor: 1s, parallelism: 0}
services:
  db: {<<: *app, volumes: ["db:/data"]}
  web: {<<: *app, volumes: ["uploads:/data"]}
  worker: {<<: *app, volumes: ["uploads:/data"]}
  split: {<<: *app, volumes: ["split:/data"], deploy: {<<: *deploy, replicas: 3}}
  bound: {<<: *app, volumes: ["%s:/data"], deploy: {<<: *deploy, replicas: "${BOUND:-1}"}}
volumes: {db: {}, uploads: {}, split: {}}
secrets: {token: {file: token.txt}}
`

const formerStackReplicas = 7

// storedFiles are what a task of formerStack has in its named volume or bind, its anonymous volume, and its secret.
var storedFiles = []string{"/data/first", "/own/first", "/run/secrets/token"}

// TestUpgrade has the last release make a cluster, upgrades it node by node under traffic, goes back, and upgrades it again.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	former, current := lastRelease.binary(t), lab.Binary(t)
	s := newShopOfBinary(t, former, "pu", 1, 2)
	s.buildApp()
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.createSite("--route", "site.test:8080", "--label", "skein.routes.https=off")
	data := s.firsts(storedFiles...)

	for i, binary := range []string{current, former, current} {
		containers := s.allContainers()
		stopTraffic := s.sendTraffic(s.Nodes, sitePort, routePort)
		s.rollTo(binary)
		stopTraffic()
		s.wantContainers(containers, "after the switch to "+binary)

		for node := range s.Nodes {
			s.do(node, "", "system", "prune", "--all", "--force")
		}
		s.redeploy(fmt.Sprint(i+2), data, storedFiles...)
	}
}

// newShopOfBinary uses a binary for the daemons and as the command line.
func newShopOfBinary(t *testing.T, binary, cluster string, managers, workers int) *shop {
	t.Helper()
	s := &shop{t: t, dir: t.TempDir()}
	s.Lab = lab.NewOfRelease(t, binary, cluster, managers, workers)
	return s
}

// buildApp writes the files of formerStack, and builds its image.
func (s *shop) buildApp() {
	s.t.Helper()
	s.importBusybox("base:1")
	s.writeFiles(s.dir, map[string]string{
		"Dockerfile":   "FROM base:1\nVOLUME /own\n",
		"compose.yaml": fmt.Sprintf(formerStack, s.t.TempDir()),
		"token.txt":    "sesame\n",
	})
	s.do(manager, "", "build", "-q", "-t", "app:built", ".")
}

// rollTo restarts one daemon after the other with another binary, the managers' first.
func (s *shop) rollTo(binary string) {
	s.t.Helper()
	s.Binary = binary
	for _, n := range s.Nodes {
		s.restartWith(binary, n)
		s.awaitNodes()
	}
}

// restartWith stops the daemons of some nodes, and then starts them with another binary.
func (s *shop) restartWith(binary string, nodes ...*dev.Node) {
	s.t.Helper()
	s.Cluster.Binary = binary
	for _, n := range nodes {
		s.stop(n)
	}
	for _, n := range nodes {
		s.must(s.Start(s.t.Context(), n))
	}
}

func (s *shop) wantContainers(want []string, when string) {
	s.t.Helper()
	if now := s.allContainers(); !slices.Equal(now, want) {
		s.t.Fatalf("%s, the containers are %v; before: %v", when, now, want)
	}
}

func (s *shop) redeploy(version string, want []string, files ...string) {
	s.t.Helper()
	s.Setenv("VERSION", version)
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	if got := s.firsts(files...); !slices.Equal(got, want) {
		s.t.Errorf("after deploy %s the replicas have\n%s\nwant\n%s", version, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// firsts returns the node of each replica of the stack shop, and what it has in some files.
func (s *shop) firsts(files ...string) (list []string) {
	s.t.Helper()
	for node := range s.Nodes {
		for name := range strings.FieldsSeq(s.do(node, "", "ps", "--filter", "name=shop_", "--format", "{{.Names}}")) {
			text := s.do(node, "", append([]string{"exec", name, "cat"}, files...)...)
			list = append(list, fmt.Sprint(name[:strings.LastIndex(name, ".")], " on ", node, strings.Fields(text)))
		}
	}
	slices.Sort(list)
	return list
}

// stop ends a daemon as systemd does.
func (s *shop) stop(n *dev.Node) {
	s.t.Helper()
	s.signalAndWait(n, unix.SIGTERM)
}

// signalAndWait ends a daemon, and leaves its containers running.
func (s *shop) signalAndWait(n *dev.Node, signal unix.Signal) {
	s.t.Helper()
	fd, err := unix.PidfdOpen(n.PID, 0)
	s.must(err)
	defer unix.Close(fd)
	s.must(unix.PidfdSendSignal(fd, signal, nil, 0))
	s.Eventually(lab.Patience, "the daemon ends", func() (bool, string) { // any signal interrupts a poll
		ended, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 1000)
		return ended == 1, fmt.Sprint(err)
	})
}
