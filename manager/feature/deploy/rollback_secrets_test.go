package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/store"
)

// forgetSecretOrigins leaves web's secret and the stack's history as releases before 0.9.0 stored them.
func (c *cluster) forgetSecretOrigins() {
	type historyWithoutOrigins struct {
		Current, Previous uint64
		Versions          []struct{ Number uint64 }
	}
	histories := store.Collection[historyWithoutOrigins]("secret-versions")

	id := store.DependencyIDs(c.service("web").Spec)[0]
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		tx.Add(histories.Put(id, histories.Get(tx, id).Value))
		return storeAsFirstReleases(tx)
	}))
}

func TestARollbackNamesASecretFileThatStays(t *testing.T) {
	const advice = "skein secret rollback --to 1 shop_key"
	rotate := func(c *cluster) { c.play("rotate") }
	for _, test := range []struct {
		name           string
		image, content string // of the second deploy
		afterwards     func(*cluster)
		want           string // for webHas
		warns          bool
	}{
		{"a file goes back", "b", "second", func(*cluster) {}, "a x1 [] first", false},
		{"a rotation stays as expected", "b", "first", rotate, "a x1 [] rotated", false},
		{"a file of an early release stays", "b", "second", (*cluster).forgetSecretOrigins, "a x1 [] second", true},
		{"that file was the only change", "a", "second", (*cluster).forgetSecretOrigins, "a x1 [] second", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(withSecret(shop(app("web", "a", usesKey)), "first"), project.Succeeded)
				c.deploy(withSecret(shop(app("web", test.image, usesKey)), test.content), project.Succeeded)
				test.afterwards(c)

				if test.image == "a" {
					c.refuses("rollback", project.Rollback{}, advice)
				} else {
					done := c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
					if strings.Contains(strings.Join(done.Warnings, "\n"), advice) != test.warns {
						c.Errorf("got the warnings %q", done.Warnings)
					}
				}
				c.webHas(test.want)
			})
		})
	}
}

func TestARollbackNamesASecretThatGoesBack(t *testing.T) {
	ofStack := func(c *cluster) []string {
		return c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded).Warnings
	}
	ofService := func(c *cluster) []string {
		web := c.service("web")
		request := &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: endpoint.RollbackLastGood, RollbackTo: 1}
		reply, err := c.control.UpdateService(c.Context(), request)
		c.must(nil, err)
		return reply.Warnings
	}

	for _, test := range []struct {
		name, script string
		rollBack     func(*cluster) []string
		warnings     int
	}{
		{"stack", "deploy a; deploy b key=new", ofStack, 1},
		{"service", "deploy a; deploy b key=new", ofService, 1},
		{"numbered revision", "deploy a; deploy b key=new", func(c *cluster) []string { return c.rollBackExactly(1) }, 1},
		{"a stack keeps a rotation by hand", "deploy a; deploy b; rotate", ofStack, 0},
		{"a service keeps a rotation by hand", "deploy a; deploy b; rotate", ofService, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(test.script)
				said := strings.Join(test.rollBack(c), "\n")
				if strings.Count(said, "skein secret rollback --to 2 shop_key") != test.warnings {
					c.Errorf("got the warnings %q", said)
				}
			})
		})
	}
}
