package data

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"skein/cmd/dev"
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
	s, current := newSiteOfLastRelease(t, "lr")
	s.storeEachKind()

	s.Binary = current
	for _, stage := range s.upgradeStages() {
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
	t.Setenv("VERSION", "2")
	s.shell("", `echo 'x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}' >>compose.yaml`)
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.wantOwnNames()
	s.shell("of-folder", `cat "$1/data/value"`, s.projectOn(lastReleaseWorker))
	folder := filepath.Join(s.dir, "data")
	s.do(manager, "backed up", "backup", "run", folder)
	s.do(manager, "of-folder", "backup", "get", folder, "value")
}

// TestFromFeatureLevel9 repeats the tests of the last release with 0.9.0 in its place. That release recorded less about volumes, project
// folders and profiles, and an upgrade from it always crosses a feature level.
func TestFromFeatureLevel9(t *testing.T) {
	dir := os.Getenv("SKEIN_RELEASE_cf4e8699")
	if dir == "" {
		t.Skip("needs SKEIN_RELEASE_cf4e8699, which test/run sets")
	}
	t.Setenv("SKEIN_FORMER_RELEASE", dir)

	t.Run("data", TestDataOfLastRelease)
	// With EXPOSE, a service that was built before 0.11.0 restarts once, as the changelog says.
	t.Run("stack", func(t *testing.T) { upgradeOperatedStack(t, operatedDockerfile) })
}

const lastReleaseWorker = 1

// newSiteOfLastRelease starts a manager and a worker of the last release, with its command line. It also returns the binary of this version.
func newSiteOfLastRelease(t *testing.T, cluster string) (s *site, current string) {
	dir := os.Getenv("SKEIN_FORMER_RELEASE")
	if dir == "" {
		t.Skip("needs SKEIN_FORMER_RELEASE, which test/run sets")
	}
	s = newSite(t, cluster, 0)
	current = s.Binary
	s.Binary = filepath.Join(dir, "skein")
	s.must(dev.Down(s.Name)) // The lab has made it with this version.
	var err error
	s.Cluster, err = dev.Up(t.Context(), dev.Options{Name: s.Name, Managers: 1, Workers: 1, Binary: s.Binary})
	s.must(err)
	s.separateDisks()
	return s, current
}

type upgradeStage struct {
	name  string
	reach func()
}

// upgradeStages lead from the last release to the version of the site's command line.
func (s *site) upgradeStages() []upgradeStage {
	return []upgradeStage{
		{"a new manager and an old worker", func() { s.install(s.Binary, s.Nodes[manager]) }},
		{"new daemons at the former feature level", func() { s.install(s.Binary, s.Nodes[lastReleaseWorker]) }},
		{"the new feature level", func() { s.until(manager, "", "swarm", "upgrade", "--finish") }},
	}
}

// storeEachKind deploys lastReleaseStack, has each service write its name, and backs the named volume up.
func (s *site) storeEachKind() {
	s.t.Setenv("VERSION", "1")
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
