package data

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	volumeapi "skein/manager/api/volume"
	"skein/test/lib/lab"
)

// dataKind is a column of the table: a service that keeps /data in one way.
type dataKind struct {
	service string
	mounts  string
	// volume is what commands call the data.
	volume string
	// perReplica is set if further replicas get data of their own.
	perReplica bool
}

var dataKinds = []dataKind{
	{service: "named", mounts: `"data:/data"`, volume: "shop_data"},
	{service: "anonymous", mounts: `/data`, volume: volumeapi.UnnamedName("shop_anonymous", 1, "/data"), perReplica: true},
	{service: "folder", mounts: `"./uploads:/data"`, volume: "./uploads"},
	{service: "nested", mounts: `"./work:/work", "./work/media:/data"`, volume: "./work"},
}

const kindsWorker = 1

// kindRules are the rows. Each finds one replica of each kind that has its service's name in /data/value, and must leave it so.
// A row does something once for the whole stack, or for each kind.
var kindRules = []struct {
	name    string
	forAll  func(*site)
	forEach func(*site, dataKind)
}{
	{name: "scale", forEach: (*site).scaleSharesData},
	{name: "drain", forAll: func(s *site) { s.drainMovesData(kindsWorker) }},
	{name: "drain back", forAll: func(s *site) { s.drainMovesData(manager) }},
	{name: "a drain that cannot move everything", forAll: (*site).refusedDrainStopsNothing},
	{name: "back up and verify", forEach: (*site).backUpAndVerify},
	{name: "restore and undo", forEach: (*site).restoreAndUndo},
	{name: "deploy from another checkout as a deployer", forAll: (*site).deployFromOtherCheckout},
	{name: "restore after a loss", forAll: (*site).loseWorkerAndRestore},
}

// TestEveryKindOfData holds named volumes, anonymous volumes and project folders to the same rules, on nodes that share no disk.
func TestEveryKindOfData(t *testing.T) {
	t.Parallel()
	s := newSite(t, "ek", 1)
	s.separateDisks()
	s.deployKindsOnWorker()

	for _, rule := range kindRules {
		passed := t.Run(rule.name, func(t *testing.T) {
			if rule.forAll != nil {
				rule.forAll(s.forSubtest(t))
			}
			for _, kind := range dataKinds {
				t.Run(kind.service, func(t *testing.T) {
					cell := s.forSubtest(t)
					if rule.forEach != nil {
						rule.forEach(cell, kind)
					}
					cell.awaitValue(kind, kind.service)
				})
			}
		})
		if !passed {
			return // The next rows would not find what they expect.
		}
	}
	t.Run("spares stay out of builds", func(t *testing.T) { s.forSubtest(t).buildBesideSpares() })
}

// forSubtest returns the same site, whose failures end only the subtest.
func (s *site) forSubtest(t *testing.T) *site {
	return &site{shop: &shop{Lab: s.For(t), t: t, dir: s.dir}, srv: s.srv, disks: s.disks}
}

func fileWithAllKinds() string {
	const service = `  %s: {image: "plain:1", init: true, command: [sleep, "99999"], volumes: [%s], deploy: {update_config: {monitor: 1s}}}` + "\n"
	file := `x-skein: {backup: {to: nas, schedule: "off", freeze: 1m}}` + "\nvolumes: {data: {}}\nservices:\n"
	for _, kind := range dataKinds {
		file += fmt.Sprintf(service, kind.service, kind.mounts)
	}
	return file
}

func (s *site) deployKindsOnWorker() {
	s.importBusybox("plain:1")
	s.backUpToDirectory()
	s.writeFiles(s.dir, map[string]string{"compose.yaml": fileWithAllKinds()})
	s.do(manager, "", "node", "update", "--availability", "pause", s.hostname(manager))
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(manager))

	for _, kind := range dataKinds {
		s.writeValue("shop_"+kind.service, "/data/value", kind.service)
		s.until(manager, `"Bound": true`, "volume", "inspect", "--cluster", kind.volume)
	}
}

func (s *site) awaitReplicas(kind dataKind, count int) (running []replica) {
	s.t.Helper()
	s.Eventually(lab.Patience, fmt.Sprintf("%s has %d replicas", kind.service, count), func() (bool, string) {
		running = s.replicas()[kind.service]
		return len(running) == count, fmt.Sprint(len(running))
	})
	return running
}

// awaitValue waits for the one replica of a kind, and checks its data.
func (s *site) awaitValue(kind dataKind, want string) {
	s.t.Helper()
	value, err := s.awaitReplicas(kind, 1)[0].run(s.t.Context(), "cat /data/value")
	if err != nil || value != want {
		s.t.Fatalf("%s has %q, want %q: %v", kind.service, value, want, err)
	}
}

func (s *site) scaleSharesData(kind dataKind) {
	name := "shop_" + kind.service
	scale := []string{"service", "scale", "--detach", name + "=3"}
	want := 3
	if kind.perReplica {
		s.fails("/data/value", scale...)
		scale = append(scale, "--allow", name)
		want = 1
	}
	s.do(manager, "", scale...)

	got := 0
	for _, r := range s.awaitReplicas(kind, 3) {
		value, err := r.run(s.t.Context(), "cat /data/value")
		s.must(err)
		if value == kind.service {
			got++
		}
	}
	if got != want {
		s.t.Errorf("%d of 3 replicas have the data, want %d", got, want)
	}
	s.do(manager, "No changes", "plan", "shop")

	s.do(manager, "", "service", "scale", "--detach", "shop_"+kind.service+"=1")
}

func (s *site) drainMovesData(node int) {
	s.do(manager, "", "node", "update", "--availability", "drain", "--move-volumes", s.hostname(node))
	for _, kind := range dataKinds {
		if s.awaitReplicas(kind, 1)[0].node == s.Nodes[node] {
			s.t.Errorf("%s still runs on the drained node", kind.service)
		}
	}
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(node))
}

// refusedDrainStopsNothing makes a checkout of a folder, so that only its node knows that it cannot move.
func (s *site) refusedDrainStopsNothing() {
	gitDir := filepath.Join(s.projectOn(kindsWorker), "work", ".git")
	s.must(os.Mkdir(gitDir, 0o755))
	node := s.hostname(kindsWorker)
	before := s.replicas()

	s.fails(filepath.Join(s.dir, "work")+" cannot move", "node", "update", "--availability", "drain", "--move-volumes", node)

	s.do(manager, "active", "node", "inspect", "--format", "{{.Spec.Availability}}", node)
	if now := s.replicas(); !maps.EqualFunc(now, before, slices.Equal) {
		s.t.Errorf("the containers are %v, and were %v", now, before)
	}
	s.must(os.Remove(gitDir))
}

func (s *site) backUpAndVerify(kind dataKind) {
	s.writeValue("shop_"+kind.service, "/data/value", "saved")
	s.do(manager, "backed up", "backup", "run", kind.volume)

	// A verification that looked at the live data would fail now.
	s.writeValue("shop_"+kind.service, "/data/value", kind.service)
	s.do(manager, "passed", "backup", "verify", kind.volume, "--", "grep", "saved", "/data/value")
}

func (s *site) restoreAndUndo(kind dataKind) {
	out := s.do(manager, "restored on node", "backup", "restore", "--yes", "--together", kind.volume)
	s.awaitValue(kind, "saved")

	undo := regexp.MustCompile(`volume adopt --spare \S+ [^\s"]+`).FindString(out)
	s.do(manager, "", strings.Fields(undo)...)
}

func (s *site) deployFromOtherCheckout() {
	create := []string{"user", "create", "ci", "--role", "deploy:shop"}
	for _, folder := range []string{"uploads", "work", "work/media"} {
		create = append(create, "--grant", "path:"+filepath.Join(s.dir, folder))
	}
	s.do(manager, "", create...)
	token := regexp.MustCompile(`skein_\w+`).FindString(s.do(manager, "skein_", "token", "create", "ci"))
	s.Setenv("SKEIN_TOKEN", token)
	before := s.replicas()

	s.dir = filepath.Join(s.srv, "ci")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": strings.ReplaceAll(fileWithAllKinds(), "99999", "88888")})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")

	for _, kind := range dataKinds {
		if slices.Equal(s.awaitReplicas(kind, 1), before[kind.service]) {
			s.t.Errorf("%s still has its former container", kind.service)
		}
	}
}

func (s *site) loseWorkerAndRestore() {
	s.do(manager, "backed up", "backup", "run", "--all")
	s.must(s.Kill(s.Nodes[kindsWorker]))
	s.until(manager, "away", "volume", "ls", "--cluster")

	// The drains have left the same files on the manager, and a restore that did nothing must not pass.
	s.must(os.RemoveAll(s.projectOn(manager)))
	s.do(manager, "restored on node", "backup", "restore", "--yes", "--all")
}

func (s *site) buildBesideSpares() {
	s.writeFiles(s.dir, map[string]string{
		"compose.yaml":   `services: {app: {build: app, init: true, command: [sleep, "99999"], deploy: {update_config: {monitor: 1s}}}}`,
		"app/Dockerfile": "FROM plain:1\nCOPY . /code\n",

		"app/db.before-20300101-000000/rows":         "",
		"app/var/db.restored-20300101-000000-2/rows": "",
		"app/.skein-scratch-ABC/_data/rows":          "",
		"app/db.before-launch/rows":                  "",
	})
	s.do(manager, "succeeded", "deploy", "--yes", "built")

	found := s.do(manager, "", "exec", "built_app", "--", "sh", "-c", "cd /code; ls -A . var")
	if strings.Join(strings.Fields(found), " ") != ".: Dockerfile db.before-launch var var:" {
		s.t.Errorf("the image has %q", found)
	}
}
