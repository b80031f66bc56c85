package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
)

// forceUpdate restarts a service, and changes what the options say.
func (c *cluster) forceUpdate(name string, options ...option) {
	c.Helper()
	next := project.Service{Spec: *ledger.Clone(c.service(name).Spec)}
	next.Spec.TaskTemplate.ForceUpdate++
	for _, change := range options {
		change(&next)
	}
	c.send(next)
}

func TestRestartDuringADeploy(t *testing.T) {
	otherImage := with(`"TaskTemplate":{"ContainerSpec":{"Image":"v3"}}`)
	for name, row := range map[string]struct {
		image, onFailure string
		waits            bool // web is restarted before its turn
		alsoChanges      []option
		verdict          project.State
		endsWith         string
	}{
		"good":                    {image: "v2", verdict: project.Succeeded, endsWith: "v2"},
		"errors":                  {image: "errors", verdict: project.RolledBack, endsWith: "v1"},
		"crashes":                 {image: "crash", verdict: project.RolledBack, endsWith: "v1"},
		"rolls back by itself":    {image: "crash", onFailure: "rollback", verdict: project.RolledBack, endsWith: "v1"},
		"pauses":                  {image: "errors", onFailure: "pause", verdict: project.Failed, endsWith: "errors"},
		"good, before its turn":   {image: "v2", waits: true, verdict: project.Succeeded, endsWith: "v2"},
		"errors, before its turn": {image: "errors", waits: true, verdict: project.RolledBack, endsWith: "v1"},
		"more than a restart":     {image: "errors", alsoChanges: []option{otherImage}, verdict: project.Failed, endsWith: "v3"},
		"more, before its turn":   {image: "v2", waits: true, alsoChanges: []option{otherImage}, verdict: project.Failed, endsWith: "v3"},
	} {
		t.Run(name, func(t *testing.T) {
			withProxies(t, 30, func(p *proxies) {
				options := []option{replicas(3), onFailure(row.onFailure), after("db", project.Healthy), with(`"UpdateConfig":{"Delay":%d}`, 20*time.Second)}
				db := app("db", "v1")
				p.establish(db, routedWeb("v1", options...))
				p.forceUpdate("web") // so that the count does not begin at zero
				time.Sleep(2 * time.Minute)
				if row.waits {
					db = app("db", "v2")
				}
				image := func() string { return p.service("web").Spec.TaskTemplate.ContainerSpec.Image }

				deploy := p.apply(shop(db, routedWeb(row.image, options...)))
				time.Sleep(10 * time.Millisecond)
				if waits := image() == "v1"; waits != row.waits {
					p.Fatalf("web waits for its turn: %v, want %v", waits, row.waits)
				}
				p.forceUpdate("web", row.alsoChanges...)
				p.await(deploy, row.verdict)
				if image() != row.endsWith {
					p.Errorf("web has the image %s, want %s", image(), row.endsWith)
				}
				if got, want := servicestatus.IsPaused(p.service("web")), row.onFailure == "pause"; got != want {
					p.Errorf("the update is paused: %v, want %v", got, want)
				}
			})
		})
	}
}

func TestRestartDoesNotHideThatAServiceWasFailing(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deployWithDatabase(besideWorker("v1"))
		c.breakWorker()
		for _, release := range []string{"v2", "v3"} {
			c.forceUpdate("worker")
			time.Sleep(time.Minute)
			c.deploy(besideWorker(release), project.Failed)
			c.wantWebImage(release)
		}
	})
}
