package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/storetest"
)

// warnsPlainly reports whether a plan shows a notice with a text. It fails if that is more than a warning.
func (c *cluster) warnsPlainly(p project.Project, text string) bool {
	c.Helper()

	for _, n := range c.plan(p).Notices {
		if n.Routine || !strings.Contains(n.Text, text) {
			continue
		}
		if n != (project.PlanNotice{Severity: project.Warns, Text: n.Text}) {
			c.Errorf("not a plain warning: %+v", n)
		}
		return true
	}
	return false
}

func TestWarningOfNetworkMoves(t *testing.T) {
	const (
		file     = "services:\n  web: {image: v1, networks: [%s], %s}\n  db: {image: v2, networks: [%s], %s}\nnetworks: {old: {}, new: {}}"
		declared = "depends_on: [db]"
		routed   = "routes: [{host: a.test, port: 80}], x-skein: {compare-answers: 'off'}"
	)
	type networks struct{ web, db string }
	onOld, onBoth, onNew := networks{"old", "old"}, networks{"old, new", "old, new"}, networks{"new", "new"}
	apart := networks{"old", "new"}

	for _, tt := range []struct {
		name     string
		web, db  string
		from, to networks
		warns    bool
	}{
		{name: "both move at once", web: declared, from: onOld, to: onNew, warns: true},
		{name: "the first step", web: declared, from: onOld, to: onBoth},
		{name: "the second step", web: declared, from: onBoth, to: onNew},
		{name: "only the dependency moves", web: declared, from: onOld, to: apart, warns: true},
		{name: "the caller joins too late", web: declared, from: onOld, to: networks{"old, new", "new"}, warns: true},
		{name: "they share no network now", web: declared, from: apart, to: onNew},
		{name: "the caller does not run", web: declared + ", deploy: {replicas: 0}", from: onOld, to: onNew},
		{name: "the dependency is a job", web: declared, db: "deploy: {mode: replicated-job}", from: onOld, to: onNew},
		{name: "nothing says that it calls", from: onOld, to: onNew},
		{name: "a routed caller", web: routed, from: onOld, to: onNew, warns: true},
		{name: "a routed service is separated for good", web: routed, from: onOld, to: apart},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				version := func(n networks) project.Project { return c.readCompose(fmt.Sprintf(file, n.web, tt.web, n.db, tt.db)) }
				c.deploy(version(tt.from), project.Succeeded)

				text := "cannot reach"
				if tt.warns {
					text = "shop_web: running tasks cannot reach shop_db once it leaves network shop_old. Move in two steps"
				}
				if got := c.warnsPlainly(version(tt.to), text); got != tt.warns {
					c.Errorf("warns: %t, want %t", got, tt.warns)
				}
			})
		})
	}
}

func TestWarningOfDockersDirectory(t *testing.T) {
	for _, tt := range []struct {
		name, source, says string
		atFirst            bool
	}{
		{name: "logs", source: "/var/lib/docker/containers", says: "fluentd", atFirst: true},
		{name: "the directory itself", source: "/var//lib/docker/", says: "writes nothing", atFirst: true},
		{name: "an old volume", source: "/var/lib/docker/volumes/db/_data", says: "Keep the bind", atFirst: true},
		{name: "a similar name", source: "/var/lib/docker-foo", says: "Docker's"},
		{name: "a path that leaves it", source: "/var/lib/docker/../app", says: "Docker's"},
		{name: "its parent", source: "/var/lib", says: "Docker's"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				version := func(image string) project.Project { return shop(app("web", image, binds(tt.source+":/in:ro"))) }
				if got := c.warnsPlainly(version("v1"), tt.says); got != tt.atFirst {
					c.Errorf("the first plan warns: %t", got)
				}

				c.deploy(version("v1"), project.Succeeded)
				if c.warnsPlainly(version("v1"), tt.says) {
					c.Error("a plan without changes warns")
				}
				if c.warnsPlainly(version("v2"), tt.says) {
					c.Error("an update warns")
				}
			})
		})
	}
}

func TestAnImageOfAnotherPlatform(t *testing.T) {
	const want = "the image is for linux/arm64, not for linux/amd64: build it with --platform linux/amd64"

	for _, tt := range []struct {
		name  string
		shape option
	}{
		{name: "without data", shape: binds()},
		{name: "with a volume", shape: withVolume("data")},
		{name: "global", shape: globalMode},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for id, arch := range map[string]string{"n0": "x86_64", "n1": "x86_64", "n2": "x86_64", "n3": "riscv64"} {
					storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
						Id: id, Hostname: id, Role: api.RoleWorker, Availability: "active", RpcAddr: id, FeatureLevel: api.FeatureLevel,
						DescriptionJson: ledger.Encode(swarm.NodeDescription{Platform: swarm.Platform{OS: "linux", Architecture: arch}}),
					}}})
				}
				notOnRISCV := placed(`"Constraints":["node.id!=n3"]`)
				c.deploy(shop(app("web", "v1", tt.shape, notOnRISCV)), project.Succeeded)

				next := shop(app("web", "v2", tt.shape, notOnRISCV, placed(`"Platforms":[{"OS":"linux","Architecture":"arm64"}]`)))
				change := c.plan(next).Changes[0]
				if len(change.Tasks) != 1 || change.AlreadyUnfit != 0 {
					c.Fatalf("want one new misfit, and no other task changed: %+v", change)
				}
				tasks := change.Tasks[0]
				if !tasks.WrongPlatform || !strings.Contains(tasks.Unfit, want) || strings.Contains(tasks.Unfit, "skein volume") {
					c.Errorf("got %+v", tasks)
				}
				c.deploy(next, project.RolledBack, "unsupported platform on ", want)
			})
		})
	}
}
