package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/storetest"
)

func digestNamed(letter string) string { return "sha256:" + strings.Repeat(letter, 64) }

// runningBuild is a project whose files build web, in a deploy that has not built it.
func runningBuild(image, letter string) project.Project {
	p := shop(app("web", image+"@"+digestNamed(letter)))
	p.Source = &project.Source{Built: []string{"shop_web"}}
	return p
}

func building(image, letter string) project.Project {
	p := runningBuild(image, letter)
	p.Source.Builds = map[string]project.Build{"web": {Names: []string{"shop-web:latest"}, Image: project.BuiltImage{Digest: digestNamed(letter)}}}
	return p
}

func TestWhichImagesAStackOffers(t *testing.T) {
	admin := &api.User{Roles: []string{api.UserAdmin}}
	cases := []struct {
		name string
		then func(*cluster) // after a deploy has built image a
		user *api.User
		want string // the digest, or a part of the refusal
	}{
		{name: "a later build", user: admin, want: digestNamed("b"), then: func(c *cluster) {
			c.deploy(building("web", "b"), project.Succeeded)
		}},
		{name: "a deploy that was rolled back", user: admin, want: digestNamed("a"), then: func(c *cluster) {
			c.deploy(building("crash", "b"), project.RolledBack)
		}},
		{name: "a deploy that still runs", user: admin, want: digestNamed("a"), then: func(c *cluster) {
			c.apply(building("hang", "b"))
		}},
		{name: "a rollback", user: admin, want: digestNamed("a"), then: func(c *cluster) {
			c.deploy(building("web", "b"), project.Succeeded)
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		}},
		{name: "a deploy without builds", user: admin, want: digestNamed("a"), then: func(c *cluster) {
			c.deploy(runningBuild("web", "a"), project.Succeeded)
		}},
		{name: "an image that no deploy has built", user: admin, want: "no record of built images", then: func(c *cluster) {
			c.deploy(runningBuild("web", "b"), project.Succeeded)
		}},
		{name: "another image from a client without files", user: admin, want: "runs another image", then: func(c *cluster) {
			c.deploy(shop(app("web", "web@"+digestNamed("b"))), project.Succeeded)
		}},
		{name: "the grant", user: &api.User{Grants: []string{"image-ro:shop-web"}}, want: digestNamed("a")},
		{name: "the grant for another image", user: &api.User{Grants: []string{"image-ro:shop-db"}}, want: "may not"},
		{name: "a reader", user: &api.User{Roles: []string{"read:shop"}}, want: "may not"},
	}
	for i := range cases {
		test := &cases[i]
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(building("web", "a"), project.Succeeded)
				if test.then != nil {
					test.then(c)
				}

				var got string
				c.store.View(func(tx store.ReadTx) {
					found, err := plan.FindRelease(tx, test.user, "shop", appvars.AfterAllRevisions)
					got = found.Files.Builds["web"].Image.Digest
					if err != nil {
						got = err.Error()
					}
				})
				if !strings.Contains(got, test.want) {
					c.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestOnlyAvailableBuildsArePromoted(t *testing.T) {
	cases := []struct {
		name                 string
		isLost, isOfAManager bool
		owners               []string
		refusal              string
	}{
		{name: "a manager's build", isOfAManager: true},
		{name: "the stack's own build", isOfAManager: true, owners: []string{"shop"}},
		{name: "another stack's build", isOfAManager: true, owners: []string{"bank"}, refusal: "stack shop has not built"},
		{name: "lost", isOfAManager: true, isLost: true, refusal: "no node that is up has the image"},
		{name: "named on a worker", refusal: "no record of a build"},
	}
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(building("web", "a"), project.Succeeded)
				type image struct {
					ByManager bool
					Stacks    []string
				}
				storetest.Commit(c.T, c.store, store.Collection[image]("images").Put(digestNamed("a"), image{test.isOfAManager, test.owners}))

				plans := plan.NewMaker(feature.Env{Store: c.store}, control.Config{}, func(string) bool { return !test.isLost })
				promotion := &project.Promotion{From: "shop.1", Builds: map[string]project.Build{"web": {Names: []string{"live-web"}}}}
				_, err := plans.Show(c.Context(), feature.Request{}, &plan.Request{Stack: "live", Project: project.Project{Promotion: promotion}})

				if (err != nil) != (test.refusal != "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
					c.Errorf("got %v, want %q", err, test.refusal)
				}
			})
		})
	}
}

// A client asks for the release first, and stops there. Other programs send their promotion at once.
func TestAPlanRefusesAReleaseThatItCannotTake(t *testing.T) {
	tests := []struct {
		name, user, from, refusal string
	}{
		{name: "a user without the role", user: "ann", from: "shop.1", refusal: "may not take the images"},
		{name: "the stack itself", from: "live.1", refusal: "cannot take its own images"},
		{name: "a stack without deploys", from: "blog.1", refusal: "has no deploys"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(building("web", "a"), project.Succeeded)

				plans := plan.NewMaker(feature.Env{Store: c.store}, control.Config{}, nil)
				promotion := project.Project{Promotion: &project.Promotion{From: test.from}}
				_, err := plans.Show(c.Context(), feature.Request{}, &plan.Request{Stack: "live", Project: promotion, Author: api.Author{User: test.user}})

				if err == nil || !strings.Contains(err.Error(), test.refusal) {
					c.Errorf("got %v, want %q", err, test.refusal)
				}
			})
		})
	}
}

func TestPromotingTheImagesOfAnotherProject(t *testing.T) {
	of := func(name string) project.Source { return project.Source{Inputs: project.Inputs{Project: name}} }
	tests := []struct {
		name                             string
		ours, theirs, ourLast, theirLast string
		isRefused                        bool
	}{
		{name: "one project", ours: "shop", theirs: "shop"},
		{name: "the first time", ours: "shop", theirs: "blog", ourLast: "shop", isRefused: true},
		{name: "as allowed before", ours: "shop", theirs: "blog", ourLast: "shop", theirLast: "blog"},
		{name: "theirs has changed", ours: "shop", theirs: "blog", ourLast: "shop", theirLast: "shop", isRefused: true},
		{name: "ours has changed", ours: "blog", theirs: "shop", ourLast: "shop", theirLast: "shop", isRefused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			change := &review.Change{Project: &project.Project{Source: new(of(test.ours))}}
			change.Release = &review.Release{Source: of(test.theirs), Deployed: of(test.ourLast), LastPromoted: of(test.theirLast)}
			risks := risksWithCode(project.RiskOthersRelease, change)
			if (len(risks) > 0) != test.isRefused {
				t.Errorf("got %v, want a refusal: %v", risks, test.isRefused)
			}
		})
	}
}

func TestWhichFilesMakeAPromotionDirty(t *testing.T) {
	staging := project.Source{Files: []project.SourceFile{{Name: "compose.yaml", Text: "a\n"}}}
	tests := []struct {
		name string
		file project.SourceFile
		want bool
	}{
		{name: "other text", file: project.SourceFile{Name: "compose.yaml", Text: "b\n"}, want: true},
		{name: "other line endings", file: project.SourceFile{Name: "compose.yaml", Text: "a\r\n"}},
		{name: "a file that staging lacks", file: project.SourceFile{Name: "prod.yaml", Text: "b\n"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := ledger.HaveDifferentFiles(project.Source{Files: []project.SourceFile{test.file}}, staging); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
