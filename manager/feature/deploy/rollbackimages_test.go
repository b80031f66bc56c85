package deploy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

var errImageIsGone = errors.New("the image is gone")

func (c *cluster) checkReturn(_ context.Context, _, earlier *swarm.ServiceSpec, _ []byte) error {
	if c.goneImage != "" && slices.Contains(api.ImagesOf(earlier), c.goneImage) {
		return errImageIsGone
	}
	return nil
}

func (c *cluster) deployThreeVersions() {
	for _, image := range []string{"v1", "v2", "v3"} {
		c.deploy(shop(app("web", image)), project.Succeeded)
	}
}

func TestVersionsToKeep(t *testing.T) {
	for _, test := range []struct {
		name string
		then func(*cluster)
		want string
	}{
		{name: "good deploys", then: func(*cluster) {}, want: "v2"},
		{name: "failed deploys", want: "v2", then: func(c *cluster) {
			c.deploy(shop(app("web", "crash")), project.RolledBack)
			c.deploy(shop(app("web", "missing")), project.RolledBack)
		}},
		{name: "a rollback by hand", want: "v1", then: func(c *cluster) {
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		}},
		{name: "a deploy that may yet fail", want: "hang v2 v3", then: func(c *cluster) {
			c.apply(shop(app("web", "hang")))
			synctest.Wait()
		}},
		{name: "a removed stack", want: "v3", then: func(c *cluster) { c.must(c.call("DELETE /skein/stacks/{id}", "shop", nil)) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deployThreeVersions()
				test.then(c)

				var images []string
				c.store.View(func(tx store.ReadTx) {
					for _, spec := range VersionsToKeep(tx, "shop") {
						images = append(images, api.ImagesOf(spec)...)
					}
				})
				slices.Sort(images)

				if got := strings.Join(images, " "); got != test.want {
					c.Errorf("keeps %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestARollbackByHandIsRefusedWithoutItsImage(t *testing.T) {
	ofStack := func(ref string, to uint64) func(*cluster) error {
		return func(c *cluster) error {
			_, err := c.call(post+"rollback", ref, project.Rollback{To: to})
			return err
		}
	}
	ofService := func(kind string, to uint64) func(*cluster) error {
		return func(c *cluster) error {
			web := c.service("web")
			_, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: kind, RollbackTo: to})
			return err
		}
	}

	for _, test := range []struct {
		name, gone string
		rollBack   func(*cluster) error
		want       error
	}{
		{name: "of a stack", gone: "v2", rollBack: ofStack("shop", 0), want: errImageIsGone},
		{name: "its plan", gone: "v2", rollBack: ofStack("shop?plan", 0), want: errImageIsGone},
		{name: "of a stack to a revision", gone: "v1", rollBack: ofStack("shop", 1), want: errImageIsGone},
		{name: "of a stack, with another image gone", gone: "v1", rollBack: ofStack("shop", 0)},
		{name: "of a service", gone: "v2", rollBack: ofService("previous", 0), want: errImageIsGone},
		{name: "of a service to a revision", gone: "v1", rollBack: ofService("revision", 1), want: errImageIsGone},
		{name: "of a service, with another image gone", gone: "v1", rollBack: ofService("previous", 0)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deployThreeVersions()
				c.goneImage = test.gone

				if err := test.rollBack(c); !errors.Is(err, test.want) {
					c.Fatalf("got %v, want %v", err, test.want)
				}
				if test.want != nil {
					c.is(shop(app("web", "v3")))
				}
			})
		})
	}
}

func TestARefusedRollbackNamesARevisionWithImages(t *testing.T) {
	for _, test := range []struct {
		name, gone string
		deploys    []project.Project
		rollsBack  string // a service, after the deploys
		want       []string
	}{
		{
			name: "an older one", gone: "v2",
			deploys: []project.Project{shop(app("web", "v1")), shop(app("web", "v2")), shop(app("web", "v3"))},
			want:    []string{"to revision 2:", "--to 1 shop"},
		},
		{
			name: "none", gone: "v1",
			deploys: []project.Project{shop(app("web", "v1")), shop(app("web", "v2"))},
			want:    []string{"to revision 1:", "No other good revision"},
		},
		{
			name: "after the rollback of one service", gone: "t1", rollsBack: "web",
			deploys: []project.Project{
				shop(app("web", "v1"), app("tiles", "t1")),
				shop(app("web", "v2"), app("tiles", "t2")),
				shop(app("web", "v2"), app("tiles", "t3")),
			},
			want: []string{"to revision 1:", "--to 3 shop"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, p := range test.deploys {
					c.deploy(p, project.Succeeded)
				}
				if test.rollsBack != "" {
					svc := c.service(test.rollsBack)
					c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version, Rollback: "previous"}))
					synctest.Sleep(time.Minute)
				}
				c.goneImage = test.gone

				_, err := c.call(post+"rollback", "shop", project.Rollback{})
				for _, want := range test.want {
					if err == nil || !strings.Contains(err.Error(), want) {
						c.Errorf("got %v, want %q in it", err, want)
					}
				}
			})
		})
	}
}
