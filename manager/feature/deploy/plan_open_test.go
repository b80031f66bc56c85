package deploy

import (
	"testing"

	"skein/manager/api/project"
)

const closedSite = "web:a routes.0=a.test routes.0.allow=::1"

func TestNewWaysToProtectedPages(t *testing.T) {
	const (
		sites      = closedSite + " + shop:a routes.0=c.test"
		admin      = "web:a routes.0=a.test routes.1=a.test/admin routes.1.allow=::1"
		secondHost = " routes.2=b.test"
	)

	for _, test := range []struct{ name, before, after, want string }{
		{name: "service and host are renamed", before: sites, after: "api:a routes.0=b.test + shop:a routes.0=c.test", want: "b.test"},
		{name: "they stay protected", before: sites, after: "api:a routes.0=b.test routes.0.allow=::1 + shop:a routes.0=c.test"},
		{name: "the file opens them", before: sites, after: "api:a routes.0=b.test routes.0.allow=off + shop:a routes.0=c.test"},
		{name: "only the host is renamed", before: sites, after: "web:a routes.0=b.test + shop:a routes.0=c.test"},
		{name: "another site is added", before: sites, after: sites + " + api:a routes.0=b.test"},

		{name: "a second host", before: admin, after: admin + secondHost, want: "b.test"},
		{name: "a second host with the same protection", before: admin, after: admin + secondHost + " routes.3=b.test/admin routes.3.allow=::1"},
		{name: "a second host that redirects", before: admin, after: admin + secondHost + " routes.2.redirect=a.test"},
		{name: "a second host for another port", before: admin, after: admin + secondHost + ":81"},
		{name: "one of two hosts gets protected", before: "web:a routes.0=a.test" + secondHost, after: admin + secondHost},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithPolicies("deploy " + test.before)

				after := fileWithPolicies(test.after)
				if plan := c.plan(after); atStake(plan) != test.want {
					c.Errorf("got %+v", plan.Notices)
				}
				if test.want == "" {
					return
				}

				c.deployAllowing(after, project.Succeeded, test.want)
				if plan := c.plan(after); atStake(plan) != "" {
					c.Errorf("the next plan has %+v", plan.Notices)
				}
			})
		})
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

func TestALateHandoverOfAProtectedRouteIsRefused(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playWithPolicies("deploy web:a routes.0=a.test routes.1=a.test/admin routes.1.allow=::1 + api:a")

		after := fileWithPolicies("web:b routes.0=a.test + api:b routes.0=a.test/admin routes.0.allow=::1")
		if plan := c.plan(after); atStake(plan) != "" {
			c.Errorf("a handover that can be ordered has %+v", plan.Notices)
		}

		after.Services[1].DependsOn = map[string]string{"shop_web": "service_started"}
		if plan := c.plan(after); atStake(plan) != "a.test" {
			c.Errorf("got %+v", plan.Notices)
		}
	})
}
