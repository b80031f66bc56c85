package deploy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
)

// conflictOfWeb is what the node of web's newest task reports if it has other content in the place of the file of tracked.
func (c *cluster) conflictOfWeb(content string, inCheckout bool) *volumepb.SeedConflicts {
	found := &volumepb.SeedConflict{Target: project.SeedTarget("/conf", "a"), Digest: fmt.Sprintf("%x", sha256.Sum256([]byte(content))), InCheckout: inCheckout}
	svc := c.service("web")

	var tasks []*store.Task
	c.store.View(func(tx store.ReadTx) { tasks = tx.TasksByService(svc.Id) })
	newest := tasks[len(tasks)-1]
	return &volumepb.SeedConflicts{NodeId: newest.NodeID, TaskId: newest.ID, Files: []*volumepb.SeedConflict{found}}
}

func (c *cluster) resolveSeeds(r *volumepb.SeedConflicts) (*volumepb.SeedResolution, error) {
	return SeedResolver(feature.Env{Store: c.store})(c.Context(), r)
}

func TestAFileInTheWayOfTheProjects(t *testing.T) {
	edit := func(c *cluster) project.Deploy { return c.apply(tracked("/ci/conf", "new")) }
	rollback := func(c *cluster) project.Deploy {
		return ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{})
	}
	newImage := func(c *cluster) project.Deploy {
		return c.apply(bound(app("web", "v2", binds("/ci/conf:/conf")), tracked("/ci/conf", "2").Binds[0]))
	}

	for _, row := range []struct {
		name     string
		deployed []string
		begin    func(*cluster) project.Deploy
		onNode   string
		checkout bool

		replaced, fails bool
		reason          string
	}{
		{name: "of a kept revision", deployed: []string{"1", "2"}, begin: edit, onNode: "1", replaced: true},
		{name: "empty in a kept revision", deployed: []string{""}, begin: edit, replaced: true},
		{name: "changed", deployed: []string{"1"}, begin: edit, onNode: "rows", reason: project.WithheldChanged, fails: true},
		{name: "there before the first deploy", begin: edit, onNode: "rows", reason: project.WithheldChanged, fails: true},
		{name: "never edited in the project", deployed: []string{"2"}, begin: newImage, onNode: "rows"},
		{name: "changed in a checkout", deployed: []string{"1"}, begin: edit, onNode: "rows", checkout: true, reason: project.WithheldChanged, fails: true},
		{name: "unchanged in a checkout", deployed: []string{"1"}, begin: edit, onNode: "1", checkout: true, reason: project.WithheldCheckout, fails: true},
		{name: "an earlier deploy's edit", deployed: []string{"1", "2"}, begin: newImage, onNode: "1", checkout: true},
		{name: "a rollback", deployed: []string{"1", "2"}, begin: rollback, onNode: "2", checkout: true, reason: project.WithheldCheckout},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, content := range row.deployed {
					c.deploy(tracked("/ci/conf", content), project.Succeeded)
				}
				d := row.begin(c)
				time.Sleep(3 * time.Second) // In virtual time: the new task has its node, and is still monitored.

				report := c.conflictOfWeb(row.onNode, row.checkout)
				for range 2 { // A node may repeat the call.
					answer, err := c.resolveSeeds(report)
					if err != nil || (len(answer.Replace) == 1) != row.replaced {
						c.Fatalf("got %v, %v; want it replaced: %v", answer, err, row.replaced)
					}
				}

				state := project.Succeeded
				if row.fails {
					state = project.Failed
				}
				var got, want []string
				for _, f := range c.await(d, state).Withheld {
					got = append(got, f.Path, f.Reason)
				}
				if row.reason != "" {
					want = []string{"./conf/a", row.reason}
				}
				if !slices.Equal(got, want) {
					c.Errorf("withheld: %q, want %q", got, want)
				}
			})
		})
	}
}

func TestADeployWithAWithheldEditStands(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(image, content string) project.Project {
			p := bound(app("web", image, binds("/ci/conf:/conf")), tracked("/ci/conf", content).Binds[0])
			p.Services = append(p.Services, app("notify", image, hook("after")))
			return p
		}
		deployBesideChangedFile := func(p project.Project) project.Deploy {
			d := c.apply(p)
			time.Sleep(3 * time.Second) // In virtual time: the new task has its node, and is still monitored.
			if _, err := c.resolveSeeds(c.conflictOfWeb("rows", false)); err != nil {
				c.Fatal(err)
			}
			return d
		}
		c.deploy(file("v1", "1"), project.Succeeded)

		c.await(deployBesideChangedFile(file("v2", "2")), project.Failed, "did not get the edit of ./conf/a", "skein restart shop_web")
		c.wantImageOf("web", "v2")
		c.wantImageOf("notify", "v2")

		c.deploy(file("crash", "2"), project.RolledBack)
		c.wantImageOf("web", "v2")

		if later := c.await(deployBesideChangedFile(file("v3", "2")), project.Succeeded); len(later.Withheld) > 0 {
			c.Errorf("a later deploy lists %v", later.Withheld)
		}

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		c.wantImageOf("web", "v2")
	})
}

func TestANodeAsksOnlyAboutItsOwnTasksFiles(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(tracked("/ci/conf", "1"), project.Succeeded)
		report := c.conflictOfWeb("1", false)

		report.Files[0].Target = project.SeedTarget("/other", "a")
		if answer, err := c.resolveSeeds(report); err != nil || len(answer.Replace) > 0 {
			c.Errorf("another file: got %v, %v", answer, err)
		}

		report.NodeId = "other"
		if _, err := c.resolveSeeds(report); !errdefs.IsNotFound(err) {
			c.Errorf("another node: got %v", err)
		}
	})
}
