package data

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	volumeapi "skein/manager/api/volume"
	"skein/test/lab"
)

// dataKind is a column of the table: a service that keeps /data in one way.
type dataKind struct {
	service string
	mounts  string
	// perReplica is set if further replicas get data of their own.
	perReplica bool
}

var dataKinds = []dataKind{
	{service: "named", mounts: `"data:/data"`},
	{service: "anonymous", mounts: `/data`, perReplica: true},
	{service: "folder", mounts: `"./uploads:/data"`},
}

// kindRules are the rows. Each finds one replica that has its service's name in /data/value, with all nodes active, and leaves it so.
var kindRules = []struct {
	name  string
	check func(*site, dataKind)
}{
	{name: "drain", check: (*site).drainMovesData},
	{name: "scale", check: (*site).scaleSharesData},
}

// TestEveryKindOfData holds named volumes, anonymous volumes and project folders to the same rules, on nodes that share no disk.
func TestEveryKindOfData(t *testing.T) {
	s := newSite(t, "ek", 1)
	s.separateDisks()
	s.importBusybox("plain:1")
	s.deployKinds(dataKinds)

	for _, rule := range kindRules {
		for _, kind := range dataKinds {
			t.Run(rule.name+"/"+kind.service, func(t *testing.T) {
				rule.check(s.forSubtest(t), kind)
			})
		}
	}

	t.Run("a drain that cannot move everything", func(t *testing.T) {
		s.forSubtest(t).refusedDrainStopsNothing()
	})
}

// forSubtest returns the same site, whose failures end only the subtest.
func (s *site) forSubtest(t *testing.T) *site {
	return &site{shop: &shop{Lab: s.For(t), t: t, dir: s.dir}, srv: s.srv, disks: s.disks}
}

func (s *site) deployKinds(kinds []dataKind) {
	const service = `  %s: {image: "plain:1", init: true, command: [sleep, "99999"], volumes: [%s], deploy: {update_config: {monitor: 1s}}}` + "\n"
	file := "volumes: {data: {}}\nservices:\n"
	for _, kind := range kinds {
		file += fmt.Sprintf(service, kind.service, kind.mounts)
	}
	s.writeFiles(s.dir, map[string]string{"compose.yaml": file})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")

	for _, kind := range kinds {
		s.writeValue("shop_"+kind.service, "/data/value", kind.service)
	}
	s.Eventually(lab.Patience, "the nodes have reported the writes", func() (bool, string) {
		out, err := s.try(manager, "volume", "inspect", "--cluster", volumeapi.UnnamedName("shop_anonymous", 1, "/data"))
		return err == nil && strings.Contains(out, `"Bound": true`), out
	})
}

func (s *site) awaitReplicas(kind dataKind, count int) (running []replica) {
	s.t.Helper()
	s.Eventually(lab.Patience, fmt.Sprintf("%s has %d replicas", kind.service, count), func() (bool, string) {
		running = s.replicas()[kind.service]
		return len(running) == count, fmt.Sprint(len(running))
	})
	return running
}

func (s *site) hostnameOf(r replica) string { return s.hostname(slices.Index(s.Nodes, r.node)) }

// wantValueIn checks how many of some replicas see what the first one has written.
func (s *site) wantValueIn(want int, kind dataKind, running []replica) {
	s.t.Helper()
	got := 0
	for _, r := range running {
		value, err := r.run(s.t.Context(), "cat /data/value")
		s.must(err)
		if value == kind.service {
			got++
		}
	}
	if got != want {
		s.t.Errorf("%d of %d replicas have the data, want %d", got, len(running), want)
	}
}

func (s *site) scaleSharesData(kind dataKind) {
	s.awaitReplicas(kind, 1)
	s.do(manager, "", "service", "scale", "--detach", "shop_"+kind.service+"=3")
	want := 3
	if kind.perReplica {
		want = 1
	}
	s.wantValueIn(want, kind, s.awaitReplicas(kind, 3))
	s.do(manager, "No changes", "plan", "shop")

	s.do(manager, "", "service", "scale", "--detach", "shop_"+kind.service+"=1")
	s.wantValueIn(1, kind, s.awaitReplicas(kind, 1))
}

func (s *site) drainMovesData(kind dataKind) {
	for _, other := range dataKinds {
		s.awaitReplicas(other, 1) // An earlier drain may have moved it too.
	}
	before := s.awaitReplicas(kind, 1)[0]
	node := s.hostnameOf(before)

	s.do(manager, "", "node", "update", "--availability", "drain", "--move-volumes", node)
	defer s.do(manager, "", "node", "update", "--availability", "active", node)

	s.Eventually(lab.Patience, kind.service+" runs on another node", func() (bool, string) {
		running := s.replicas()[kind.service]
		return len(running) == 1 && running[0].node != before.node, fmt.Sprintf("%d replicas", len(running))
	})
	s.wantValueIn(1, kind, s.awaitReplicas(kind, 1))
}

// refusedDrainStopsNothing adds a folder of which only its node knows that it cannot move.
func (s *site) refusedDrainStopsNothing() {
	nested := dataKind{service: "nested", mounts: `"./work:/data", "./work/media:/media"`}
	s.deployKinds(append(slices.Clone(dataKinds), nested))
	node := s.hostnameOf(s.awaitReplicas(nested, 1)[0])
	before := s.replicas()

	s.fails(filepath.Join(s.dir, "work")+" cannot move", "node", "update", "--availability", "drain", "--move-volumes", node)

	s.do(manager, "active", "node", "inspect", "--format", "{{.Spec.Availability}}", node)
	if now := s.replicas(); !maps.EqualFunc(now, before, slices.Equal) {
		s.t.Errorf("the containers are %v, and were %v", now, before)
	}
}
