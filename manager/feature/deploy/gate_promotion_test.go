package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
)

func TestAPromotionAfterAFailedDeploy(t *testing.T) {
	filesOf := func(text string) []project.SourceFile {
		return []project.SourceFile{{Name: "compose.yaml", Text: text}}
	}
	version := func(image, commit, text string) project.Project {
		p := shop(app("web", image))
		p.Source = &project.Source{Files: filesOf(text), Commit: project.Commit{ID: commit}}
		return p
	}
	fail := func(c *cluster) { c.deploy(version("crash", "b", "new"), project.RolledBack) }
	succeed := func(c *cluster) { c.deploy(version("v2", "b", "new"), project.Succeeded) }

	tests := []struct {
		name                 string
		then                 func(*cluster) // after shop.1 has deployed commit a, with the text "old"
		from, checkout, text string
		want                 string
	}{
		{name: "nothing has failed", then: func(*cluster) {}, from: "shop.1", checkout: "b", text: "new"},
		{name: "the failed commit", then: fail, from: "shop.1", checkout: "b", text: "new", want: "shop.2"},
		{name: "the failed commit has the same Compose file", then: fail, from: "shop.1", checkout: "b", text: "old", want: "shop.2"},
		{name: "no checkout", then: fail, from: "shop.1", text: "new", want: "shop.2"},
		{name: "the promoted commit", then: fail, from: "shop.1", checkout: "a", text: "old"},
		{name: "the promoted commit with the failed edits", then: fail, from: "shop.1", checkout: "a", text: "new", want: "shop.2"},
		{name: "the promoted commit with other edits", then: fail, from: "shop.1", checkout: "a", text: "other"},
		{name: "a success since the client has asked", then: succeed, from: "shop.1", checkout: "b", text: "new"},
		{name: "a later failure has its own name", from: "shop.1", checkout: "b", text: "new", want: "shop.3", then: func(c *cluster) {
			fail(c)
			fail(c)
		}},
		{name: "it is fixed", from: "shop.3", checkout: "c", text: "new", then: func(c *cluster) {
			fail(c)
			succeed(c)
		}},
		{name: "the fix still runs", from: "shop.1", checkout: "c", text: "new", want: "shop.2", then: func(c *cluster) {
			fail(c)
			c.apply(version("hang", "c", "new"))
		}},
		{name: "a rollback by hand", from: "shop.3", checkout: "b", text: "new", want: "shop.2", then: func(c *cluster) {
			succeed(c)
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(version("v1", "a", "old"), project.Succeeded)
				test.then(c)

				promotion := project.Project{Promotion: &project.Promotion{From: test.from}, Source: &project.Source{Files: filesOf(test.text)}}

				var got string
				c.store.View(func(tx store.ReadTx) {
					change := &review.Change{Stack: "live", Project: &promotion, Client: project.Review{CheckoutCommit: test.checkout}, Cluster: tx}
					for _, risk := range risksWithCode(project.RiskFailedRelease, change) {
						got += risk.Name
					}
				})
				if got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestAPromotionWithoutChangesAfterAFailedDeploy(t *testing.T) {
	version := func(image, commit string) project.Project {
		p := building(image, commit)
		p.Source.Commit = project.Commit{ID: commit}
		return p
	}

	tests := []struct {
		name   string
		review project.Review
		want   string
	}{
		{name: "the failed commit", review: project.Review{CheckoutCommit: "b"}, want: "shop.2"},
		{name: "no checkout", want: "shop.2"},
		{name: "the failed deploy is allowed", review: project.Review{CheckoutCommit: "b", Allow: []string{"shop.2"}}},
		{name: "the promoted commit", review: project.Review{CheckoutCommit: "a"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(version("v1", "a"), project.Succeeded)
				c.deploy(version("crash", "b"), project.RolledBack)

				plans := plan.NewMaker(feature.Env{Store: c.store}, control.Config{}, nil)
				promotion := project.Project{Promotion: &project.Promotion{From: "shop.1"}, Source: &project.Source{}}
				p, err := plans.Show(c.Context(), feature.Request{}, &plan.Request{Stack: "live", Project: promotion, Client: test.review})
				c.must(nil, err)

				if got := atStake(p); got != test.want || len(p.Changes) > 0 {
					c.Errorf("at stake: %q with %d changes, want %q with none", got, len(p.Changes), test.want)
				}
			})
		})
	}
}

// risksWithCode runs one rule alone.
func risksWithCode(code project.RiskCode, change *review.Change) []project.Risk {
	return review.Rules[slices.IndexFunc(review.Rules, func(rule review.Rule) bool { return rule.Code == code })].Check(change)
}
