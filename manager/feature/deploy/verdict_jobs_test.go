package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
)

var withoutRestart = with(`"TaskTemplate":{"RestartPolicy":{"Condition":"none"}}`)

func TestDeployBesideAnUnchangedJob(t *testing.T) {
	for _, tt := range []struct {
		name string
		job  string // the image with which it was started before the deploy
		web  project.Service
		want project.State
		note string
	}{
		{name: "it has completed", job: "v2", web: app("web", "v2"), want: project.Succeeded},
		{name: "it runs", job: "endless", web: app("web", "v2"), want: project.Succeeded, note: "has not completed"},
		{name: "it runs, and nothing changes", job: "endless", web: app("web", "v1"), want: project.Succeeded, note: "has not completed"},
		{name: "it has failed", job: "crash", web: app("web", "v2"), want: project.Succeeded, note: "has failed"},
		{name: "it has failed, and the deploy is only its retry", job: "crash", web: app("web", "v1"), want: project.RolledBack},
		{name: "it runs, and a service depends on it", job: "endless", web: app("web", "v2", after("backfill", project.Completed)), want: project.Failed},
		{name: "it has failed, and a service depends on it", job: "crash", web: app("web", "v2", after("backfill", project.Completed)), want: project.RolledBack},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1"), app("backfill", "v1", asJob, withoutRestart)), project.Succeeded)
				c.updateImage("backfill", tt.job)
				time.Sleep(time.Minute)
				revision := c.service("backfill").Revision

				next := withTimeout(shop(tt.web, app("backfill", tt.job, asJob, withoutRestart)))
				notes := slices.DeleteFunc(c.plan(next).Notices, func(n project.PlanNotice) bool { return !strings.Contains(n.Text, "unchanged job") })
				if len(notes) != min(len(tt.note), 1) || tt.note != "" && !strings.Contains(notes[0].Text, tt.note) {
					c.Errorf("notes: %v, want %q", notes, tt.note)
				}

				c.deploy(next, tt.want)
				if tt.want == project.Succeeded && c.service("backfill").Revision != revision {
					c.Error("the job was run again")
				}
			})
		})
	}
}

func TestOnlyTheSameFilesRetryAFailedJob(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(web, job string) project.Project {
			return shop(app("web", web), app("backfill", job, asJob, withoutRestart))
		}
		c.deploy(file("v1", "v1"), project.Succeeded)

		for range 2 {
			c.deploy(file("v2", "crash"), project.RolledBack, "shop_backfill")
		}
		c.deploy(file("v3", "crash"), project.Succeeded)
	})
}

func TestADeployBesideARunningJobIsAGoodRevision(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(web string) project.Project { return shop(app("web", web), app("backfill", "endless", asJob)) }
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		c.apply(file("v1"))
		time.Sleep(time.Minute)

		hotfix := file("v2")
		hotfix.Supersede = true
		c.deploy(hotfix, project.Succeeded)
		c.deploy(file("v3"), project.Succeeded)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		c.wantImageOf("web", "v2")
	})
}
