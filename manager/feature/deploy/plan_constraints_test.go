package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

var globalMode = with(`"Mode":{"Global":{}}`)

func TestGlobalConstraintsThatMatchNoNode(t *testing.T) {
	published := []option{globalMode, port(8080)}

	for _, tt := range []struct {
		name        string
		shape       []option
		from, to    string // nodes; without the first, the service is new
		lose        func(*cluster, string)
		stackDeploy bool

		refuses, warns bool
	}{
		{name: "a port", shape: published, from: "n0", to: "typo", refuses: true},
		{name: "a route", shape: []option{globalMode, with(`"Labels":{"skein.routes":"a.test:80"}`)}, from: "n0", to: "typo", refuses: true},
		{name: "neither", shape: []option{globalMode}, from: "n0", to: "typo", warns: true},
		{name: "a job", shape: []option{with(`"Mode":{"GlobalJob":{}}`)}, to: "typo", warns: true},
		{name: "a first deploy", shape: published, to: "typo", warns: true},
		{name: "parked already", shape: published, from: "parked", to: "typo", warns: true},
		{name: "stack deploy", shape: published, from: "n0", to: "typo", stackDeploy: true, warns: true},
		{name: "another node", shape: published, from: "n0", to: "n1"},
		{name: "a node that is down", shape: published, from: "n0", to: "n1", lose: (*cluster).killNode},
		{name: "a drained node", shape: published, from: "n0", to: "n1", lose: (*cluster).drainNode},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				onNode := func(node string) project.Project {
					return shop(app("proxy", "v1", append([]option{on(node)}, tt.shape...)...))
				}
				if tt.from != "" {
					c.deploy(onNode(tt.from), project.Succeeded)
				}
				if tt.lose != nil {
					tt.lose(c, tt.to)
				}

				next := onNode(tt.to)
				next.RunJobs = tt.stackDeploy
				plan := c.plan(next)
				warns := slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool {
					return n.Severity == project.Warns && !n.Refuses && strings.Contains(n.Text, "no node matches")
				})
				if refuses := plan.Refusal() != nil; refuses != tt.refuses || warns != tt.warns || !plan.Fits() {
					c.Fatalf("got %s", ledger.Encode(plan))
				}

				if tt.refuses {
					c.refuses("apply", next, "skein service update")
					c.is(onNode(tt.from))
				}
				if tt.warns {
					c.deploy(next, project.Succeeded)
				}
			})
		})
	}
}

func TestRollbackParksAGlobalService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("proxy", "v1", globalMode, port(8080), on("parked"))), project.Succeeded)
		c.deploy(shop(app("proxy", "v1", globalMode, port(8080), on("n0"))), project.Succeeded)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Options{}), project.Succeeded)
		time.Sleep(time.Minute)
		if nodes := c.nodes(); len(nodes) > 0 {
			c.Errorf("it still runs on %s", nodes)
		}
	})
}
