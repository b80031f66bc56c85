package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/protection"
)

const closedSite = "web:a routes.0=a.test routes.0.allow=::1"

func exposesSomething(plan project.Plan) bool {
	return slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return n.Severity == project.Exposes })
}

func TestOpenRoutesAreNamed(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playWithPolicies("deploy " + closedSite)
		for file, want := range map[string]bool{
			"api:a routes.0=b.test":                    true,
			"api:a routes.0=b.test routes.0.allow=::1": false,
			"api:a routes.0=b.test routes.0.allow=off": false,
			"web:a routes.0=b.test":                    false,
			closedSite + " + api:a routes.0=b.test":    false,
		} {
			if plan := c.plan(fileWithPolicies(file)); exposesSomething(plan) != want {
				c.Errorf("%s: got %v", file, plan.Notices)
			}
		}
	})
}

func TestOpenPreviewsAreNamed(t *testing.T) {
	closed, open := map[string]string{"allow": "::1"}, map[string]string{}
	site := func(service string, options map[string]string) protection.Routes {
		return protection.Routes{{Address: protection.Address{Host: service + ".test", Path: "/"}, Service: service, Options: options}}
	}
	for i, row := range []struct {
		production, preview protection.Routes
		want                bool
	}{
		{site("shop_web", closed), site("shop--pr_web", open), true},
		{site("shop_web", closed), site("shop--pr_web", closed), false},
		{site("shop_web", closed), site("shop--pr_api", open), false},
		{site("shop_web", open), site("shop--pr_web", open), false},
	} {
		p := planner{request: &request{stack: previewStack}}
		p.warnOfOpenPreview("shop", row.production, row.preview)
		if warns := len(p.states) > 0; warns != row.want {
			t.Errorf("row %d: got %v", i, p.states)
		}
	}
}

func TestGatesOutlastRemoval(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playWithPolicies("deploy web:a routes.0=a.test; update " + closedSite + "; deploy web:hang routes.0=a.test &")
		c.must(c.call(removeRoute, "shop", nil))
		c.playWithPolicies("deploy web:sick routes.0=a.test; deploy web:b routes.0=a.test")
		if got := c.describeGates(); got != "web:b a.test!" {
			c.Errorf("got %s", got)
		}
	})
}
