package deploy

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// atStake returns the names for which a plan is refused.
func atStake(plan project.Plan) string {
	var names []string
	for _, n := range plan.Notices {
		if n.Refuses && !slices.Contains(names, n.Allow) {
			names = append(names, n.Allow)
		}
	}
	return strings.Join(names, " ")
}

func (c *cluster) planReviewed(p project.Project, review project.Review) project.Plan {
	c.Helper()
	return ask[project.Plan](c, post+"plan", "shop?"+review.Query(), p)
}

// deployAllowing deploys a change that puts some names at stake on purpose.
func (c *cluster) deployAllowing(p project.Project, want project.State, names ...string) project.Deploy {
	c.Helper()
	return c.await(c.applyAllowing(p, names...), want)
}

func (c *cluster) applyAllowing(p project.Project, names ...string) project.Deploy {
	c.Helper()
	return ask[project.Deploy](c, post+"apply", "shop?"+project.Review{Allow: names}.Query(), p)
}

func routedAt(host string) option {
	if host == "" {
		return func(*project.Service) {}
	}
	return with(`"Labels":{"skein.routes":"%s:80","skein.routes.https":"off"}`, host)
}

func TestOnlyTheVeryNameOpensTheGate(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1", routedAt("a.test"))), project.Succeeded)
		moved := shop(app("web", "v2", routedAt("b.test")))

		for _, allow := range [][]string{nil, {"b.test"}, {"shop_web"}, {"shop"}, {""}} {
			_, err := c.call(post+"apply", "shop?"+project.Review{Allow: allow}.Query(), moved)
			if err == nil || !strings.Contains(err.Error(), "would stop serving a.test") || strings.Contains(err.Error(), "upgrade") {
				t.Errorf("allowing %q: %v", allow, err)
			}
		}
		c.is(shop(app("web", "v1", routedAt("a.test"))))

		started := ask[project.Deploy](c, post+"apply", "shop?"+url.Values{"allow": {"a.test"}}.Encode(), moved)
		c.await(started, project.Succeeded, "Allowed: a.test")
		c.deploy(shop(app("web", "v3", routedAt("b.test"))), project.Succeeded)
	})
}

func TestAClientWithoutTheFlagIsToldToUpgrade(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1", routedAt("a.test"))), project.Succeeded)
		c.refuses("apply", shop(app("web", "v1")), `add "allow=a.test" to the query`)
	})
}

func TestARollbackPassesTheGate(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1", routedAt("a.test"), storedIn("old:/d"))), project.Succeeded)
		c.claimAll()
		c.deployAllowing(shop(app("web", "v1", routedAt("b.test"), storedIn("new:/d")), app("db", "v1", storedIn("pg:/d"))), project.Succeeded, "a.test", "old")
		c.claimAll()

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		c.sees("web", "/d<volumeold")
	})
}

func TestTheRisksOfAClientPassTheSameGate(t *testing.T) {
	inCluster(t, func(c *cluster) {
		review := project.Review{Risks: []project.Risk{{Name: "dev.yaml", Cause: "it is ignored", Fix: "Use -f"}}}
		if got := atStake(c.planReviewed(shop(app("web", "v1")), review)); got != "dev.yaml" {
			t.Errorf("at stake: %q", got)
		}

		review.Allow = []string{"dev.yaml"}
		if plan := c.planReviewed(shop(app("web", "v1")), review); plan.Refusal() != nil {
			t.Error(plan.Refusal())
		}
	})
}

func TestAReviewInTheBody(t *testing.T) {
	reviewOfFile := func(name string) project.Review {
		return project.Review{Risks: []project.Risk{{Name: name, Cause: "it is ignored", Fix: "Use -f"}}}
	}

	for _, test := range []struct{ name, query, wantAtStake string }{
		{name: "alone", wantAtStake: "dev.yaml"},
		{name: "with the name allowed in the query", query: "allow=dev.yaml"},
		{name: "beside one in the query", query: reviewOfFile("other.yaml").Query(), wantAtStake: "dev.yaml"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				file := shop(app("web", "v1"))
				file.Review = new(reviewOfFile("dev.yaml"))

				plan := ask[project.Plan](c, post+"plan", "shop?"+test.query, file)

				if got := atStake(plan); got != test.wantAtStake {
					c.Errorf("at stake: %q, want %q", got, test.wantAtStake)
				}
				if refusal := plan.Refusal(); refusal != nil && strings.Contains(refusal.Error(), "query") {
					c.Errorf("the caller counts as one without a review: %v", refusal)
				}
			})
		})
	}
}

func TestWhichDeploysTakeAllHosts(t *testing.T) {
	type hosts = map[string]string // by service; "": no route
	file := func(routes hosts, prune bool) project.Project {
		p := project.Project{Prune: prune}
		for _, name := range ledger.SortedKeys(routes) {
			p.Services = append(p.Services, app(name, "v1", routedAt(routes[name])))
		}
		return p
	}

	for _, test := range []struct {
		name          string
		before, after hosts
		prune         bool
		want          string
	}{
		{"another host", hosts{"web": "shop.test"}, hosts{"web": "blog.test"}, true, "shop.test"},
		{"no host is left", hosts{"web": "shop.test"}, hosts{"web": ""}, true, "shop.test"},
		{"a stack without hosts", hosts{"web": ""}, hosts{"web": "blog.test"}, true, ""},
		{"a first domain", hosts{"web": "*"}, hosts{"web": "blog.test"}, true, ""},
		{"any host", hosts{"web": "shop.test"}, hosts{"web": "*"}, true, ""},
		{"a wildcard that covers it", hosts{"web": "app.shop.test"}, hosts{"web": "*.shop.test"}, true, ""},
		{"one host of a wildcard", hosts{"web": "*.shop.test"}, hosts{"web": "app.shop.test"}, true, ""},
		{"another wildcard", hosts{"web": "app.shop.test"}, hosts{"web": "*.blog.test"}, true, "app.shop.test"},
		{"one of two hosts stays", hosts{"web": "shop.test", "api": "api.test"}, hosts{"web": "blog.test", "api": "api.test"}, true, ""},
		{"the host moves to another service", hosts{"web": "shop.test"}, hosts{"web": "", "proxy": "shop.test"}, true, ""},
		{"its service is pruned", hosts{"web": "shop.test", "db": ""}, hosts{"db": ""}, true, "shop.test"},
		{"its service is not pruned", hosts{"web": "shop.test", "db": ""}, hosts{"db": ""}, false, ""},
		{"its service is replaced without pruning", hosts{"web": "shop.test"}, hosts{"web": "blog.test"}, false, "shop.test"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(file(test.before, true), project.Succeeded)
				if got := atStake(c.plan(file(test.after, test.prune))); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestAHostThatNeverServedMayBeCorrected(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "crash", routedAt("typo.test"))), project.Failed)
		if err := c.plan(shop(app("web", "v1", routedAt("shop.test")))).Refusal(); err != nil {
			t.Error(err)
		}
	})
}
