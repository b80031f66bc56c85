package deploy

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/runtime/packed"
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

func TestAPromotionWithTheBoundFilesOfAFailedDeploy(t *testing.T) {
	const source = "/ci/conf"
	file := func(content string) []project.Bind {
		return []project.Bind{{Path: "./conf", Source: source, Relative: true, Files: []project.File{{Name: "app", Mode: 0o644, Content: []byte(content)}}}}
	}
	large := func(letter string) []project.Bind {
		layer := packed.Layer{Digest: digestNamed(letter), Size: 1 << 20}
		return []project.Bind{{Path: "./conf", Source: source, Relative: true, Packed: &project.Packed{Layer: layer}}}
	}
	version := func(image string, binds []project.Bind) project.Project {
		p := shop(app("web", image))
		p.Source = &project.Source{Files: []project.SourceFile{{Name: "compose.yaml"}}, Commit: project.Commit{ID: "a"}}
		p.Binds = binds
		if binds != nil {
			p.Services[0].Spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: source, Target: "/conf", ReadOnly: true}}
		}
		return p
	}

	tests := []struct {
		name                   string
		good, failed, promoted []project.Bind
		isRefused              bool
	}{
		{name: "the failed edit", good: file("ok"), failed: file("bad"), promoted: file("bad"), isRefused: true},
		{name: "the emptied file", good: file("ok"), failed: file(""), promoted: file(""), isRefused: true},
		{name: "the edit is undone", good: file("ok"), failed: file("bad"), promoted: file("ok")},
		{name: "another edit", good: file("ok"), failed: file("bad"), promoted: file("other")},
		{name: "something else has failed", good: file("ok"), failed: file("ok"), promoted: file("ok")},
		{name: "the bind was new in staging", failed: file("ok"), promoted: file("ok")},
		{name: "the failed edit of a large folder", good: large("a"), failed: large("b"), promoted: large("b"), isRefused: true},
		{name: "that edit is undone", good: large("a"), failed: large("b"), promoted: large("a")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(version("v1", test.good), project.Succeeded)
				c.deploy(version("crash", test.failed), project.RolledBack)

				promotion := version("v1", test.promoted)
				promotion.Promotion = &project.Promotion{From: "shop.1"}

				c.store.View(func(tx store.ReadTx) {
					change := &review.Change{Stack: "live", Project: &promotion, Client: project.Review{CheckoutCommit: "a"}, Cluster: tx}
					if risks := risksWithCode(project.RiskFailedRelease, change); (len(risks) > 0) != test.isRefused {
						c.Errorf("got %v, want a refusal: %v", risks, test.isRefused)
					}
				})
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
