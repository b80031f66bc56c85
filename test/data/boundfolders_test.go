package data

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

const boundFoldersApp = `x-app: &app
  image: plain:1
  init: true
  command: [sleep, "99999"]
  environment: [VERSION]
  deploy: {update_config: {monitor: 100ms}, restart_policy: {delay: 200ms}}
`

const boundFoldersStack = boundFoldersApp + `services:
  bound: {<<: *app, volumes: ["bound:/data"]}
  outside: {<<: *app, volumes: ["%s/media:/data"]}
  fixed: {<<: *app, volumes: ["fixed:/data"]}
  share: {<<: *app, volumes: ["share:/share"]}
  reader: {<<: *app, volumes: ["themes:/data:ro"]}
  device: {<<: *app, volumes: ["device:/data"], deploy: {replicas: 0}}
volumes:
  bound: {driver: local, driver_opts: {type: none, o: bind, device: ./data}}
  fixed: {name: uploads}
  share: {driver: local, driver_opts: {type: none, o: bind, device: ./share}}
  themes: {driver: local, driver_opts: {type: none, o: bind, device: ./themes}}
  device: {driver_opts: {type: ext4, device: /dev/never-mounted}}
`

const stackWithMissingFolder = boundFoldersApp + `services:
  app: {<<: *app, volumes: ["data:/data"]}
volumes:
  data: {driver: local, driver_opts: {type: none, o: bind, device: ./missing}}
`

var pinnedServices = []string{"bound", "outside", "fixed"}

// TestBoundFolders reads back the forms of mounts that TestEveryKindOfData leaves out. The last release starts them.
func TestBoundFolders(t *testing.T) {
	t.Parallel()
	upgradeBoundFolders(newSiteBeforeUpgrade(t, lastRelease, "bf"), []boundFoldersStep{
		{"upgrade of the manager", func(s *site) { s.upgradeRecordsBoundFolder(s.Nodes[manager]) }},
		{"deploy with an old worker", func(s *site) { s.deployVersion("2") }},
		{"upgrade of the worker", func(s *site) { s.install(s.Binary, s.Nodes[lastReleaseWorker]) }},
	})
}

// TestBoundFoldersFromFeatureLevel11 starts with 0.12.0, which kept no record of bound folders. So the first pin is that of a task
// which has claimed nothing.
func TestBoundFoldersFromFeatureLevel11(t *testing.T) {
	t.Parallel()
	upgradeBoundFolders(newSiteBeforeUpgrade(t, releaseOfLevel11, "bf11"), []boundFoldersStep{
		{"upgrade", func(s *site) { s.upgradeRecordsBoundFolder(s.Nodes...) }},
		{"deploy", func(s *site) { s.deployVersion("2") }},
	})
}

type boundFoldersStep struct {
	name string
	do   func(*site)
}

func upgradeBoundFolders(s *site, upgrade []boundFoldersStep) {
	t := s.t
	s.allowSlowRestarts()
	s.deployBoundFoldersOnWorker()

	s.Binary = lab.Binary(t)
	for _, step := range slices.Concat(upgrade, []boundFoldersStep{
		{"stop and start", (*site).stopAndStartShop},
		{"backup status", (*site).backupStatusListsOtherStorage},
		{"second stack", (*site).secondStackSeesSameFiles},
		{"missing folder", (*site).missingFolderNamesOneNode},
		{"dead node", (*site).onlyUnpinnedServicesFailOver},
		{"scale", (*site).addedReplicasSeeSameFiles},
	}) {
		passed := t.Run(step.name, func(t *testing.T) {
			cell := s.forSubtest(t)
			step.do(cell)
			for _, service := range pinnedServices {
				cell.awaitValue(dataKind{service: service}, service)
			}
		})
		if !passed {
			return
		}
	}
}

func (s *site) deployBoundFoldersOnWorker() {
	s.importBusybox("plain:1")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": fmt.Sprintf(boundFoldersStack, s.srv), "missing.yaml": stackWithMissingFolder})
	for node := range s.Nodes {
		s.writeFiles(s.projectOn(node), map[string]string{"data/value": "stale", "themes/value": "theme"})
		// Nodes treat the kernel's file systems like those of a file server, and this one needs no server.
		s.must(os.Symlink("/proc/tty", filepath.Join(s.projectOn(node), "share")))
	}

	s.do(manager, "", "node", "update", "--availability", "pause", s.hostname(manager))
	s.deployVersion("1")
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(manager))
	for _, service := range pinnedServices {
		s.writeValue("shop_"+service, "/data/value", service)
	}
}

func (s *site) deployVersion(version string) {
	s.Setenv("VERSION", version)
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
}

func (s *site) upgradeRecordsBoundFolder(nodes ...*dev.Node) {
	before := s.allContainers()
	s.install(s.Binary, nodes...)
	s.until(manager, "", "swarm", "upgrade", "--finish")
	s.until(manager, `"Bound": true`, "volume", "inspect", "--cluster", filepath.Join(s.dir, "data"))

	s.do(manager, "No changes", "plan", "--strict", "shop")
	if now := s.allContainers(); !slices.Equal(now, before) {
		s.t.Errorf("the containers are %v, and were %v", now, before)
	}
}

func (s *site) stopAndStartShop() {
	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "", "stack", "start", "shop")
}

func (s *site) backupStatusListsOtherStorage() {
	out := s.do(manager, "", "backup", "status")
	for _, name := range []string{s.dir + "/data", s.dir + "/share", s.srv + "/media", "shop_device"} {
		if !strings.Contains(out, name) {
			s.t.Errorf("%s is not listed:\n%s", name, out)
		}
	}
}

func (s *site) secondStackSeesSameFiles() {
	s.do(manager, "succeeded", "deploy", "--yes", "staging",
		"--allow", s.srv+"/media", "--allow", s.dir+"/data", "--allow", s.dir+"/share", "--allow", "uploads")
	for _, service := range pinnedServices {
		s.do(manager, service+"\n", "exec", "staging_"+service, "--", "cat", "/data/value")
	}
	s.do(manager, "", "stack", "rm", "staging")
}

func (s *site) missingFolderNamesOneNode() {
	folder := filepath.Join(s.dir, "missing")
	s.fails(folder, "deploy", "--yes", "-f", "missing.yaml", "other")

	var named []string
	failure := regexp.MustCompile(`(?m)^(\S+) .*create it on node ([^,]+)`)
	s.poll("both nodes have tried", func() (bool, string) {
		out := s.do(manager, "", "service", "ps", "--no-trunc", "--format", "{{.Node}} {{.Error}}", "other_app")
		tried := map[string]bool{}
		for _, match := range failure.FindAllStringSubmatch(out, -1) {
			tried[match[1]] = true
			named = append(named, match[2])
		}
		return len(tried) == len(s.Nodes), out
	})
	named = slices.Compact(named)
	if len(named) != 1 {
		s.t.Fatalf("the errors name the nodes %q", named)
	}

	s.must(os.Mkdir(filepath.Join(s.disks, named[0], "shop", "missing"), 0o755))
	s.do(manager, "", "deploy", "--yes", "-f", "missing.yaml", "other")
	s.until(manager, named[0]+" Running", "service", "ps", "--format", "{{.Node}} {{.CurrentState}}", "other_app")
}

func (s *site) onlyUnpinnedServicesFailOver() {
	worker := s.Nodes[lastReleaseWorker]
	s.do(manager, "", "node", "update", "--availability", "drain", s.hostname(manager))
	s.poll("all tasks are on the worker", func() (bool, string) {
		running := s.replicas()
		isThere := func(service string) bool { return len(running[service]) == 1 && running[service][0].node == worker }
		return isThere("share") && isThere("reader"), fmt.Sprint(running)
	})
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(manager))

	s.must(s.Kill(worker))
	s.awaitReplicas(dataKind{service: "share"}, 1)
	s.awaitValue(dataKind{service: "reader"}, "theme")
	s.until(manager, "shop_bound waits", "volume", "inspect", "--cluster", filepath.Join(s.dir, "data"))

	s.must(s.Start(s.t.Context(), worker))
	s.awaitNodes()
}

func (s *site) addedReplicasSeeSameFiles() {
	for _, service := range []string{"bound", "outside"} {
		s.do(manager, "", "service", "scale", "--detach", "shop_"+service+"=2")
		s.awaitReplicas(dataKind{service: service}, 2)
		for _, r := range s.replicas()[service] {
			if value, err := r.run(s.t.Context(), "cat /data/value"); err != nil || value != service {
				s.t.Errorf("a replica of %s reads %q: %v", service, value, err)
			}
		}
		s.do(manager, "", "service", "scale", "--detach", "shop_"+service+"=1")
	}
}
