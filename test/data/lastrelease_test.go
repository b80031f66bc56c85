package data

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"skein/test/lib/lab"
)

const lastReleaseStack = `x-app: &app
  image: plain:1
  init: true
  command: [sleep, "99999"]
  environment: [VERSION]
  deploy:
    placement: {constraints: [node.role==worker]}
    update_config: {monitor: 1s}
services:
  db: {<<: *app, volumes: ["db:/data"]}
  declared: {<<: *app, image: "declares:1"}
  anonymous: {<<: *app, volumes: [/data]}
  folder: {<<: *app, volumes: ["./data:/data"]}
  tracked: {<<: *app, volumes: ["./site:/data"]}
  absolute: {<<: *app, volumes: ["%s/media:/data"]}
volumes:
  db: {x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}}
`

var lastReleaseServices = []string{"db", "declared", "anonymous", "folder", "tracked", "absolute"}

// TestDataOfLastRelease has the last release store each kind of data and make a backup. At each stage of an upgrade the data is there, the
// unchanged file restarts nothing, and that backup can be restored.
func TestDataOfLastRelease(t *testing.T) {
	t.Parallel()
	upgradeEachKind(t, lastRelease, "lr")
}

func upgradeEachKind(t *testing.T, from release, cluster string) {
	s := newSiteBeforeUpgrade(t, from, cluster)
	s.storeEachKind()

	s.Binary = lab.Binary(t)
	for _, stage := range s.upgradeStages(from) {
		t.Logf("=== %s", stage.name)
		containers := s.allContainers()
		stage.reach()
		s.wantOwnNames()
		s.do(manager, "", "deploy", "--yes", "shop")
		if now := s.allContainers(); !slices.Equal(now, containers) {
			t.Fatalf("with %s, the containers are %v; before: %v", stage.name, now, containers)
		}
		s.writeValue("shop_db", "/data/value", "mistake")
		s.do(manager, "passed", "backup", "verify", "shop_db", "--", "grep", "of-db", "/data/value")
		s.do(manager, "shop_db.before-", "backup", "restore", "shop_db")
		s.wantOwnNames()
	}

	// New tasks find the data too, and a folder that the last release has made can be protected where it is.
	s.Setenv("VERSION", "2")
	s.shell("", `echo 'x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}' >>compose.yaml`)
	s.do(manager, "succeeded", "deploy", "--yes", "shop", "--allow", s.srv+"/media")
	s.wantOwnNames()
	s.shell("of-folder", `cat "$1/data/value"`, s.projectOn(lastReleaseWorker))
	folder := filepath.Join(s.dir, "data")
	s.do(manager, "backed up", "backup", "run", folder)
	s.do(manager, "of-folder", "backup", "get", folder, "value")
}

// TestFromFeatureLevel9 repeats the tests of the last release with 0.9.0 in its place. That release recorded less about volumes, project
// folders and profiles.
func TestFromFeatureLevel9(t *testing.T) {
	t.Parallel()
	t.Run("data", func(t *testing.T) {
		t.Parallel()
		upgradeEachKind(t, releaseOfLevel9, "lr9")
	})
	t.Run("stack", func(t *testing.T) {
		t.Parallel()
		// With EXPOSE, a service that was built before 0.11.0 restarts once, as the changelog says.
		upgradeOperatedStack(t, releaseOfLevel9, "ls9", operatedDockerfile)
	})
}

// A release is the environment variable that names the directory in which test/setup has built it.
type release string

const (
	lastRelease      release = "SKEIN_FORMER_RELEASE"
	releaseOfLevel8  release = "SKEIN_RELEASE_76719064" // the last 0.1.0-dev
	releaseOfLevel9  release = "SKEIN_RELEASE_cf4e8699" // 0.9.0
	releaseOfLevel11 release = "SKEIN_RELEASE_0fe49299" // 0.12.0
	releaseOfLevel12 release = "SKEIN_RELEASE_30129a2a" // 0.13.0
	releaseOfLevel13 release = "SKEIN_RELEASE_f8aeab2b" // 0.15.0
)

// binary skips the test if the release has not been built.
func (r release) binary(t *testing.T) string {
	t.Helper()
	dir := os.Getenv(string(r))
	if dir == "" {
		t.Skipf("needs %s, which test/run sets", r)
	}
	return filepath.Join(dir, "skein")
}

const lastReleaseWorker = 1

// newSiteBeforeUpgrade starts a manager and a worker of a release, on separate disks.
func newSiteBeforeUpgrade(t *testing.T, from release, cluster string) *site {
	t.Helper()
	s := newSiteOfBinary(t, from.binary(t), cluster, 1)
	s.separateDisks()
	return s
}

type upgradeStage struct {
	name  string
	reach func()
}

// upgradeStages lead from a release to the version of the site's command line. Only the last release works beside that one.
func (s *site) upgradeStages(from release) []upgradeStage {
	finish := upgradeStage{"the new feature level", func() { s.until(manager, "", "swarm", "upgrade", "--finish") }}
	if from != lastRelease {
		return []upgradeStage{{"new daemons", func() { s.install(s.Binary, s.Nodes...) }}, finish}
	}
	return []upgradeStage{
		{"a new manager and an old worker", func() { s.install(s.Binary, s.Nodes[manager]) }},
		{"new daemons at the former feature level", func() { s.install(s.Binary, s.Nodes[lastReleaseWorker]) }},
		finish,
	}
}

// storeEachKind deploys lastReleaseStack, has each service write its name, and backs the named volume up.
func (s *site) storeEachKind() {
	s.Setenv("VERSION", "1")
	s.do(manager, "", "cluster", "set", "node.down-grace=1h")
	s.importBusybox("plain:1")
	s.importBusybox("declares:1", "VOLUME /data")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(lastReleaseStack, s.srv), "site/index.html": "welcome\n"})
	s.shell("", "git init && git add .")
	s.backUpToDirectory()
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	for _, service := range lastReleaseServices {
		s.writeValue("shop_"+service, "/data/value", "of-"+service)
	}
	s.do(manager, "backed up", "backup", "run", "shop_db")
}

func (s *site) wantOwnNames() {
	s.t.Helper()
	for _, service := range lastReleaseServices {
		s.until(manager, "of-"+service, "exec", "shop_"+service, "--", "cat", "/data/value")
	}
}
