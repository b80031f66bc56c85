package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

const databasePortLabel = "skein.ports.5432:5432/tcp"

// publishingDatabase is a stack whose port has a label with that value, or none for "".
func publishingDatabase(image, address string) project.Project {
	db := app("db", image, with(`"EndpointSpec":{"Ports":[{"Protocol":"tcp","PublishedPort":5432,"TargetPort":5432}]}`))
	if address != "" {
		db.Spec.Labels[databasePortLabel] = address
	}
	return shop(db)
}

func byStackDeploy(p project.Project) project.Project {
	p.RunJobs = true
	return p
}

func TestWhoReachesADatabasePort(t *testing.T) {
	const absent = "absent"

	for _, test := range []struct {
		name            string
		deployed, file  string // the port's label
		isStackDeploy   bool
		refused         string
		want, wantsNote string
	}{
		{name: "a new port", deployed: absent, want: "127.0.0.1", wantsNote: "skein port-forward"},
		{name: "a new port that is meant", deployed: absent, file: "0.0.0.0", want: "0.0.0.0"},
		{name: "the address is taken away", deployed: "10.0.0.5", want: "127.0.0.1", wantsNote: "skein port-forward"},
		{name: "public already", refused: "5432", want: "0.0.0.0"},
		{name: "the file closes it", file: "127.0.0.1", want: "127.0.0.1"},
		{name: "the file keeps it public", file: "0.0.0.0", want: "0.0.0.0"},
		{name: "public on purpose", deployed: "0.0.0.0", want: "0.0.0.0", wantsNote: "stays public"},
		{name: "stack deploy of a new port", deployed: absent, isStackDeploy: true},
		{name: "stack deploy of a public port", isStackDeploy: true},
		{name: "stack deploy of a closed port", deployed: "127.0.0.1", isStackDeploy: true, want: "127.0.0.1", wantsNote: "stays on 127.0.0.1"},
		{name: "stack deploy of a marked port", deployed: "0.0.0.0", isStackDeploy: true, want: "0.0.0.0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.deployed != absent {
					c.deploy(byStackDeploy(publishingDatabase("v1", test.deployed)), project.Succeeded)
				}
				file := publishingDatabase("v1", test.file)
				file.RunJobs = test.isStackDeploy

				plan := c.plan(file)
				if atStake(plan) != test.refused || !strings.Contains(strings.Join(plan.Warnings, "\n"), test.wantsNote) {
					c.Errorf("notices: %s", ledger.Encode(plan.Notices))
				}
				if test.deployed != absent && slices.ContainsFunc(plan.Changes, func(c project.Change) bool { return len(c.Tasks) > 0 }) {
					c.Errorf("tasks change: %s", ledger.Encode(plan.Changes))
				}

				file.Plan = plan.Digest
				c.deployAllowing(file, project.Succeeded, strings.Fields(test.refused)...)
				if got := c.service("db").Spec.Labels[databasePortLabel]; got != test.want {
					c.Errorf("the label is %q, want %q", got, test.want)
				}

				file.Plan = ""
				again := c.planReviewed(file, project.Review{})
				if len(again.Changes) > 0 || slices.ContainsFunc(again.Notices, func(n project.PlanNotice) bool { return !n.Routine }) {
					c.Errorf("the next plan is not routine: %s", ledger.Encode(again))
				}
			})
		})
	}
}

func TestAClosedDatabasePortStaysClosed(t *testing.T) {
	for _, test := range []struct {
		name  string
		write func(*cluster)
	}{
		{name: "a rollback of the stack", write: func(c *cluster) {
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		}},
		{name: "Docker's rollback", write: func(c *cluster) {
			db := c.service("db")
			c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: db.Id, Version: db.Meta.Version, Rollback: "previous"}))
		}},
		{name: "Docker's stack deploy", write: func(c *cluster) {
			db, spec := c.service("db"), publishingDatabase("v1", "").Services[0].Spec
			c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: db.Id, Version: db.Meta.Version, SpecJson: ledger.Encode(spec), FromFile: true}))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(byStackDeploy(publishingDatabase("v1", "")), project.Succeeded)
				c.deploy(publishingDatabase("v2", "127.0.0.1"), project.Succeeded)

				test.write(c)

				spec := c.service("db").Spec
				if spec.TaskTemplate.ContainerSpec.Image != "v1" || spec.Labels[databasePortLabel] != "127.0.0.1" {
					c.Errorf("got %s", ledger.Encode(spec))
				}
			})
		})
	}
}

func TestTheGateRefusesAPortPastAnAllowlist(t *testing.T) {
	protected := with(`"Labels":{"skein.routes.allow":"10.0.0.0/8"}`)
	publishing := func(target int) option {
		return with(`"EndpointSpec":{"Ports":[{"Protocol":"tcp","PublishedPort":8001,"TargetPort":%d}]}`, target)
	}
	on := func(address string) option { return with(`"Labels":{"skein.ports.8001:80/tcp":%q}`, address) }
	file := func(options []option) project.Project {
		return shop(app("web", "v1", append([]option{routedAt("a.test")}, options...)...))
	}

	for _, test := range []struct {
		name          string
		before, after []option
		want          string
	}{
		{name: "a new port", before: []option{protected}, after: []option{protected, publishing(80)}, want: "8001"},
		{name: "on a public address", after: []option{protected, publishing(80), on("203.0.113.5")}, want: "8001"},
		{name: "it leaves loopback", before: []option{protected, publishing(80), on("127.0.0.1")}, after: []option{protected, publishing(80)}, want: "8001"},
		{name: "on loopback", after: []option{protected, publishing(80), on("127.0.0.1")}},
		{name: "on a private address", after: []option{protected, publishing(80), on("10.0.0.5")}},
		{name: "to another port of the container", after: []option{protected, publishing(81)}},
		{name: "the allowlist is new", before: []option{publishing(80)}, after: []option{protected, publishing(80)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(file(test.before), project.Succeeded)

				if plan := c.plan(file(test.after)); atStake(plan) != test.want {
					c.Errorf("notices: %s", ledger.Encode(plan.Notices))
				}

				c.deployAllowing(file(test.after), project.Succeeded, strings.Fields(test.want)...)
				again := c.plan(file(test.after))
				if slices.ContainsFunc(again.Notices, func(n project.PlanNotice) bool { return !n.Routine }) {
					c.Errorf("the next plan is not routine: %s", ledger.Encode(again.Notices))
				}
			})
		})
	}
}
