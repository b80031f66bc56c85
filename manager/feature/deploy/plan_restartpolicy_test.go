package deploy

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/runflags"
	"skein/manager/api/specdefault"
)

// writesAlways is the review of files in which some service has "restart: always".
var writesAlways = project.Review{WritesRestartAlways: true}

func (c *cluster) deployWithReview(p project.Project, review project.Review, want project.State) {
	c.Helper()
	c.await(ask[project.Deploy](c, post+"apply", "shop?"+review.Query(), p), want)
}

func (c *cluster) wantRestartCondition(name string, want swarm.RestartPolicyCondition) {
	c.Helper()
	if got := specdefault.RestartPolicyOf(c.service(name).Spec).Condition; got != want {
		c.Errorf("service %s has the restart condition %s, want %s", name, got, want)
	}
}

func restartsOn(condition string) option {
	return with(`"TaskTemplate":{"RestartPolicy":{"Condition":%q}}`, condition)
}

func TestWhichServiceWithoutRestartMayEnd(t *testing.T) {
	type deploy struct {
		writesAlways, isStackDeploy bool
		service                     project.Service
	}
	worker := func(options ...option) project.Service { return app("worker", "v1", append(options, mounts())...) }
	plain := deploy{service: worker()}
	besideAlways := func(options ...option) deploy { return deploy{writesAlways: true, service: worker(options...)} }
	exposed := with(`"TaskTemplate":{"ContainerSpec":{"Labels":{%q:"--expose=80"}}}`, runflags.Label)

	for _, test := range []struct {
		name      string
		deploys   []deploy
		chosen    bool // after the last one
		unchanged bool // by the last one
	}{
		{name: "a new service", deploys: []deploy{besideAlways()}, chosen: true},
		{name: "no service has restart: always", deploys: []deploy{plain}},
		{name: "it has that key itself", deploys: []deploy{besideAlways(restartsOn("any"))}},
		{name: "a published port", deploys: []deploy{besideAlways(port(8080))}},
		{name: "an exposed port", deploys: []deploy{besideAlways(exposed)}},
		{name: "a route", deploys: []deploy{besideAlways(with(`"Labels":{"skein.routes":"a.test:80"}`))}},
		{name: "a job", deploys: []deploy{besideAlways(asJob)}},
		{name: "Docker's reader", deploys: []deploy{{writesAlways: true, service: app("worker", "v1")}}},
		{name: "stack deploy", deploys: []deploy{{writesAlways: true, isStackDeploy: true, service: worker()}}},

		{name: "deployed with restarts", deploys: []deploy{plain, besideAlways()}, unchanged: true},
		{name: "the same files again", deploys: []deploy{besideAlways(), besideAlways()}, chosen: true, unchanged: true},
		{name: "then an older client", deploys: []deploy{besideAlways(), plain}, chosen: true, unchanged: true},
		{name: "then stack deploy", deploys: []deploy{besideAlways(), {isStackDeploy: true, service: worker()}}, chosen: true, unchanged: true},
		{name: "the cure", deploys: []deploy{besideAlways(), besideAlways(restartsOn("any"))}},
		{name: "it gets a port", deploys: []deploy{besideAlways(), besideAlways(port(8080))}},
		{name: "a written policy is deleted", deploys: []deploy{{service: worker(restartsOn("on-failure"))}, plain}},
		{name: "restart: no is deleted beside always", deploys: []deploy{besideAlways(restartsOn("none")), besideAlways()}, chosen: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				var last project.Plan
				for _, d := range test.deploys {
					file := shop(d.service)
					file.RunJobs = d.isStackDeploy
					review := project.Review{WritesRestartAlways: d.writesAlways}

					last = c.planReviewed(file, review)
					c.deployWithReview(file, review, project.Succeeded)
				}

				if test.chosen {
					c.wantRestartCondition("worker", swarm.RestartPolicyConditionOnFailure)
				} else {
					c.wantRestartCondition("worker", swarm.RestartPolicyConditionAny)
				}
				if isNamed := len(noticesWith("shop_worker: not restarted", last.Notices)) > 0; isNamed != test.chosen {
					c.Errorf("the plan has the notices %+v", last.Notices)
				}
				if test.unchanged && len(last.Changes) > 0 {
					c.Errorf("the plan has the changes %+v", last.Changes)
				}
			})
		})
	}
}

func TestARollbackBringsBackTheRestartPolicyOfItsRevision(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("worker", "v1", mounts())), project.Succeeded)
		c.deploy(shop(app("worker", "v1", mounts(), restartsOn("none"))), project.Succeeded)
		c.deployWithReview(shop(app("worker", "v2", mounts())), writesAlways, project.Succeeded)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		c.wantRestartCondition("worker", swarm.RestartPolicyConditionAny)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 3}), project.Succeeded)
		c.wantRestartCondition("worker", swarm.RestartPolicyConditionOnFailure)
		c.is(shop(app("worker", "v2", mounts())))
	})
}

func TestAFirstWaitForAServiceThatHasEnded(t *testing.T) {
	for _, test := range []struct {
		name, image string // of the setup service in the release that waits for it
		want        project.State
		runs        string
	}{
		{name: "it is unchanged", image: "exit", want: project.Succeeded, runs: "web running"},
		{name: "it has a new version", image: "exit@sha256:" + digestOfZeros, want: project.Succeeded, runs: "setup running, setup complete, web running"},
		{name: "its new version fails", image: "crash", want: project.RolledBack, runs: "setup running, setup running, setup complete"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("setup", "exit", mounts(), restartsOn("none")), app("web", "v1")), project.Succeeded)
				c.takeRuns()

				setup := app("setup", test.image, mounts(), restartsOn("none"))
				c.deploy(shop(setup, app("web", "v2", after("setup", project.Completed))), test.want)
				if got := c.takeRuns(); got != test.runs {
					c.Errorf("got %q, want %q", got, test.runs)
				}
			})
		})
	}
}

const digestOfZeros = "0000000000000000000000000000000000000000000000000000000000000000"

func TestAnAwaitedServiceMayTakeAsLongAsAJob(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deployWithReview(shop(app("setup", "exit", mounts()), app("web", "v1")), writesAlways, project.Succeeded)

		release := shop(app("setup", "endless", mounts()), app("web", "v2", after("setup", project.Completed)))
		d := c.apply(release)
		time.Sleep(time.Hour) // virtual

		if d = ask[project.Deploy](c, "GET /skein/deploys/{id}", d.ID, nil); d.State != project.Running {
			c.Errorf("the deploy is %s: %+v", d.State, d.Cause)
		}
	})
}
