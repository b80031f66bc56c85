package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/firststart"
)

func TestWhoGetsAFirstStartPeriod(t *testing.T) {
	web := app("web", "hang")
	applyWith := func(options project.Options, runJobs bool) func(*cluster) {
		return func(c *cluster) {
			p := shop(web)
			p.Options = options
			p.RunJobs = runJobs
			c.apply(p)
		}
	}

	for _, tt := range []struct {
		name   string
		happen func(*cluster)
		want   time.Duration
	}{
		{name: "a first deploy", happen: applyWith(project.Options{}, false), want: 5 * time.Minute},
		{name: "a short timeout", happen: applyWith(project.Options{Timeout: time.Minute}, false), want: 30 * time.Second},
		{name: "a long timeout", happen: applyWith(project.Options{Timeout: time.Hour}, false), want: 5 * time.Minute},
		{name: "--supersede", happen: applyWith(project.Options{Supersede: true}, false), want: 5 * time.Minute},
		{name: "stack deploy", happen: applyWith(project.Options{Supersede: true}, true)},
		{name: "service create", happen: func(c *cluster) { c.send(web) }},
		{name: "the deploy is over", happen: func(c *cluster) { c.deploy(shop(app("web", "v1")), project.Succeeded) }},
		{name: "an update", happen: func(c *cluster) {
			c.deploy(shop(app("web", "v1")), project.Succeeded)
			c.apply(shop(web, app("new", "v1")))
		}},
		{name: "after a dependency and an election", want: 5 * time.Minute, happen: func(c *cluster) {
			c.apply(shop(app("db", "v1"), app("web", "hang", after("db", project.Healthy))))
			c.resign()
			c.elect()
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				tt.happen(c)
				time.Sleep(10 * time.Second)

				svc := c.service("web")
				c.store.View(func(tx store.ReadTx) {
					if got := firststart.Period(tx, svc, svc.Revision); got != tt.want {
						c.Errorf("got %v, want %v", got, tt.want)
					}
				})
			})
		})
	}
}

func TestVerdictOfAFirstStart(t *testing.T) {
	check := with(`"TaskTemplate":{"ContainerSpec":{"Healthcheck":{"Test":["CMD","check"]}}}`)
	for _, tt := range []struct {
		name    string
		web     project.Service
		timeout time.Duration
		want    []string
	}{
		{name: "the check kills it", web: app("web", "sick"), want: []string{"failed its health check", "start_period"}},
		{name: "time is up after a kill", web: app("web", "sick"), timeout: 2 * time.Second, want: []string{"timed out", "start_period"}},
		{name: "the period is no stall", web: app("web", "hang", check), want: []string{"no progress for 15m"}},
		{name: "no check", web: app("web", "hang"), want: []string{"no progress for 10m"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				p := shop(tt.web)
				p.Timeout = tt.timeout
				c.deploy(p, project.Failed, tt.want...)
			})
		})
	}
}
