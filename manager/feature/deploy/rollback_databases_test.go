package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

const staysOnNewImage = `stays on its new image`

func mysqlOn(volume string) option {
	return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/var/lib/mysql"}]}}`, volume)
}

// withMySQL is a shop whose app does not wait for its database.
func withMySQL(web, tag string, ofDatabase ...option) project.Project {
	db := app("db", "mysql:"+tag, append([]option{mysqlOn("shop_db")}, ofDatabase...)...)
	return shop(app("web", web), db)
}

func (c *cluster) runsImages(want string) {
	c.Helper()
	var images []string
	for _, name := range []string{"web", "db"} {
		images = append(images, c.service(name).Spec.TaskTemplate.ContainerSpec.Image)
	}

	if got := strings.Join(images, " "); got != want {
		c.Fatalf("the shop runs %s, want %s", got, want)
	}
}

func (c *cluster) rollBackShop(texts ...string) {
	c.Helper()
	c.await(ask[project.Deploy](c, post+"rollback", "shop", struct{}{}), project.Succeeded, texts...)
}

func TestWhichDatabasesAFailedDeployLeaves(t *testing.T) {
	otherArgs := with(`"TaskTemplate":{"ContainerSpec":{"Args":["--mysql-native-password=ON"]}}`)
	cache := func(web, tag string) project.Project { return shop(app("web", web), app("db", "redis:"+tag)) }
	afterWeb := func(p project.Project) project.Project {
		p.Services[1].DependsOn["shop_web"] = project.Healthy
		return p
	}

	for _, test := range []struct {
		name        string
		first, next project.Project
		want        string
		stays       bool
	}{
		{name: "a new version", next: withMySQL("crash", "8.4"), want: "v1 mysql:8.4", stays: true},
		{name: "with other options", next: withMySQL("crash", "8.4", otherArgs), want: "v1 mysql:8.4", stays: true},
		{name: "the new version crashes", next: withMySQL("v2", "plays-crash"), want: "v1 mysql:8.0"},
		{name: "both crash", next: withMySQL("crash", "plays-crash"), want: "v1 mysql:8.0"},
		{name: "it never starts", next: withMySQL("crash", "plays-hang"), want: "v1 mysql:8.0"},
		{name: "its image is missing", next: withMySQL("crash", "plays-missing"), want: "v1 mysql:8.0"},
		{name: "it rolls back by itself", next: withMySQL("crash", "plays-crash", onFailure("rollback")), want: "v1 mysql:8.0"},
		{name: "its turn has not come", next: afterWeb(withMySQL("sick", "8.4")), want: "v1 mysql:8.0"},
		{name: "only other options", next: withMySQL("crash", "8.0", otherArgs), want: "v1 mysql:8.0"},
		{name: "other storage", next: withMySQL("crash", "8.4", mysqlOn("shop_db84")), want: "v1 mysql:8.0"},
		{name: "a cache", first: cache("v1", "7"), next: cache("crash", "8"), want: "v1 redis:7"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				first := test.first
				if first.Services == nil {
					first = withMySQL("v1", "8.0")
				}
				c.deploy(first, project.Succeeded)

				failed := c.deployAllowing(test.next, project.RolledBack, "shop_db")
				c.runsImages(test.want)
				if says := strings.Contains(failed.Cause.Message, staysOnNewImage); says != test.stays {
					t.Errorf("the cause is %q, want it to say that the database stays: %v", failed.Cause.Message, test.stays)
				}

				if test.stays {
					c.is(shop(first.Services[0], test.next.Services[1]))
				}
			})
		})
	}
}

// MySQL converts its files before it listens, which can outlast the app's failure, a timeout, a person's patience and a leader.
func TestASlowConversionIsNotCutShort(t *testing.T) {
	for _, test := range []struct {
		name, web string
		timeout   time.Duration
		meanwhile func(*cluster, project.Deploy)
		want      project.State
	}{
		{name: "the app crashes", web: "crash", want: project.RolledBack},
		{name: "a new leader", web: "crash", meanwhile: func(c *cluster, _ project.Deploy) { c.elect() }, want: project.RolledBack},
		{name: "a timeout", web: "v2", timeout: 10 * time.Second, want: project.RolledBack},
		{name: "a timeout with nothing else to undo", web: "v1", timeout: 10 * time.Second, want: project.Failed},
		{name: "a cancellation", web: "v2", want: project.RolledBack, meanwhile: func(c *cluster, d project.Deploy) {
			c.must(c.call("POST /skein/deploys/{id}/cancel", d.ID, nil))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(withMySQL("v1", "8.0"), project.Succeeded)

				next := withMySQL(test.web, "plays-slow")
				next.Timeout = test.timeout
				running := c.apply(next)
				time.Sleep(30 * time.Second)
				if test.meanwhile != nil {
					test.meanwhile(c, running)
				}

				c.await(running, test.want, staysOnNewImage)
				c.runsImages("v1 mysql:plays-slow")
			})
		})
	}
}

func TestLaterRollbacksLeaveAnUpgradedDatabase(t *testing.T) {
	standing := func(p project.Project) project.Project {
		p.NoRollback = true
		return p
	}

	for _, test := range []struct {
		name    string
		history func(*cluster)
		// want has what runs after each rollback.
		want []string
	}{
		{
			name:    "beside a release",
			history: func(c *cluster) { c.deploy(withMySQL("v2", "8.4"), project.Succeeded) },
			want:    []string{"v1 mysql:8.4", "v0 mysql:8.4"},
		},
		{
			name:    "by itself",
			history: func(c *cluster) { c.deploy(withMySQL("v1", "8.4"), project.Succeeded) },
			want:    []string{"v1 mysql:8.4", "v0 mysql:8.4"},
		},
		{
			name: "by hand",
			history: func(c *cluster) {
				c.updateImage("db", "mysql:8.4")
				time.Sleep(time.Minute)
			},
			want: []string{"v1 mysql:8.4", "v0 mysql:8.4"},
		},
		{
			name:    "in a deploy that was rolled back",
			history: func(c *cluster) { c.deploy(withMySQL("crash", "8.4"), project.RolledBack) },
			want:    []string{"v1 mysql:8.4", "v0 mysql:8.4"},
		},
		{
			name:    "in a deploy that has failed",
			history: func(c *cluster) { c.deploy(standing(withMySQL("crash", "8.4")), project.Failed) },
			want:    []string{"v1 mysql:8.4", "v0 mysql:8.4"},
		},
		{
			name: "before the stack was removed",
			history: func(c *cluster) {
				c.deploy(withMySQL("crash", "8.4"), project.RolledBack)
				c.removeServices()
			},
			want: []string{"v1 mysql:8.4"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(withMySQL("v0", "8.0"), project.Succeeded)
				c.deploy(withMySQL("v1", "8.0"), project.Succeeded)
				test.history(c)

				for _, want := range test.want {
					c.rollBackShop(staysOnNewImage)
					c.runsImages(want)
				}
			})
		})
	}
}

func TestARollbackTakesBackADatabaseThatHasFailed(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withMySQL("v1", "8.0"), project.Succeeded)
		c.deploy(withMySQL("v2", "8.4"), project.Succeeded)
		c.deploy(withMySQL("v3", "plays-crash", onFailure("pause")), project.Failed)

		// Even the first revision gets the version that has last had the files.
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		c.runsImages("v1 mysql:8.4")
	})
}

func TestADeployDoesNotInheritAnUpgradedDatabase(t *testing.T) {
	for _, tag := range []string{"8.4", "plays-crash"} {
		t.Run(tag, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(withMySQL("v1", "8.0"), project.Succeeded)
				failed := withMySQL("crash", "8.4")
				failed.NoRollback = true
				c.deploy(failed, project.Failed)
				time.Sleep(time.Minute)

				c.deploy(withMySQL("sick", tag), project.RolledBack)
				c.runsImages("v1 mysql:8.4")
			})
		})
	}
}

func TestAKeptDatabaseKeepsItsSecretAndItsTask(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withMySQL("v1", "8.0"), project.Succeeded)
		c.deploy(withSecret(withMySQL("v2", "8.4", usesKey), "new"), project.Succeeded)
		before := c.service("db")

		c.rollBackShop(staysOnNewImage)
		if after := c.service("db"); after.Revision != before.Revision {
			t.Errorf("the rollback has written the database: %s", ledger.Encode(after.Spec))
		}
	})
}

func TestWhoNamesTheDatabaseGetsItsOldImage(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withMySQL("v1", "8.0"), project.Succeeded)
		c.deploy(withMySQL("crash", "8.4"), project.RolledBack)

		db := c.service("db")
		request := &api.UpdateRequest{Ref: db.Id, Version: db.Meta.Version, Rollback: endpoint.RollbackLastGood, RollbackTo: 1}
		c.must(c.control.UpdateService(c.Context(), request))
		c.runsImages("v1 mysql:8.0")
	})
}

func TestErrorsOfTheSiteDoNotDowngradeADatabase(t *testing.T) {
	asDatabase := func(tag string) option {
		return func(s *project.Service) {
			mysqlOn("shop_db")(s)
			s.Spec.TaskTemplate.ContainerSpec.Image = "mysql:" + tag
		}
	}

	routedAndBehindAFront(t, "by hand", func(p *proxies, front bool) {
		s := p.establishKeyed(front, asDatabase("8.0"), onFailure(string(swarm.UpdateFailureActionRollback)))
		s.editService(s.user, asDatabase("8.4"), keyIs("wrong"))

		s.wantVerdict(project.Failed)
		s.wantKey("wrong")
	})
}

// PostgreSQL 18 starts empty beside the files of 17. The old app must not be left on that.
func TestADatabaseInAnotherDirectoryGoesBack(t *testing.T) {
	mount := with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"shop_pg","Target":"/var/lib/postgresql"}]}}`)
	review := project.Review{Allow: []string{"shop_pg"}, ImageDirectories: map[string]project.ImageDirectories{
		"shop_db": {Deployed: "/var/lib/postgresql/data", Next: "/var/lib/postgresql/18/docker"},
	}}

	for web, want := range map[string]project.State{"crash": project.RolledBack, "v2": project.Succeeded} {
		t.Run(web, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1"), app("db", "postgres:17", mount)), project.Succeeded)

				upgrade := shop(app("web", web), app("db", "postgres:18", mount))
				c.await(ask[project.Deploy](c, post+"apply", "shop?"+review.Query(), upgrade), want)
				if want == project.Succeeded {
					c.rollBackShop()
				}
				c.runsImages("v1 postgres:17")
			})
		})
	}
}
