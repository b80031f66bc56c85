package deploy

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

func TestCredentialsAreHidden(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(password string) project.Project {
			const spec = `"TaskTemplate":{"ContainerSpec":{"Env":["DB_PASSWORD=%s","URL=pg://shop:%[1]s@db"],"Args":["--requirepass",%[1]q]}}`
			return shop(app("web", "v1", with(spec, password)))
		}
		const places = 2 // a change is among the fields, and in the summary
		hidden := func(route, ref string, body any) {
			c.Helper()
			text := string(ledger.Encode(ask[any](c, route, ref, body)))
			if strings.Contains(text, "hunter") || strings.Count(text, "(hidden, changed)") != 3*places {
				c.Errorf("%s: want three hidden changes: %s", route, text)
			}
			text = string(ledger.Encode(ask[any](c, route, ref+"&show-credentials", body)))
			if strings.Count(text, "hunter") != 6*places {
				c.Errorf("%s with show-credentials: %s", route, text)
			}
		}
		c.deploy(version("hunter1"), project.Succeeded)
		next := version("hunter2")
		hidden(post+"plan", "shop?", next)
		hidden("POST /skein/updates/{id}/plan", "shop_web?", next.Services[0].Spec)

		other := version("hunter3")
		other.Plan = c.plan(next).Digest
		c.refuses("apply", other, "make a new plan") // although both plans look the same
		next.Plan = ask[project.Plan](c, post+"plan", "shop?show-credentials", next).Digest
		if next.Plan != other.Plan {
			c.Errorf("the digest is %s with credentials, and %s without", next.Plan, other.Plan)
		}
		c.deploy(next, project.Succeeded)
		hidden("GET /skein/stacks/{id}/diff", "shop?", nil)
		hidden(post+"rollback", "shop?plan=1", project.Rollback{})

		for show, want := range map[bool]int{false: 0, true: 6} {
			list, err := c.control.ListRevisions(c.Context(), &api.RevisionsRequest{Ref: "shop_web", ShowCredentials: show})
			c.must(nil, err)
			if strings.Count(string(list.Json[0]), "hunter") != want {
				c.Errorf("history with ShowCredentials %v: %s", show, list.Json[0])
			}
		}
		_, err := c.call(post+"plan", "shop", version("hunter{{.Task.hunter}}"))
		if err == nil || strings.Contains(err.Error(), "hunter") {
			c.Errorf("a password that is a wrong template: %v", err)
		}
	})
}

func TestWhatACancelBringsBack(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withSecret(shop(app("web", "v1", usesKey), app("db", "v1")), "one"), project.Succeeded)
		d := c.apply(withSecret(shop(app("web", "hang", usesKey), app("db", "v1")), "two"))
		c.store.View(func(tx store.ReadTx) {
			back := returnOfCancel(tx, d.ID, api.Author{User: "bob"})
			if len(back.Specs) != 1 || back.Specs[0].TaskTemplate.ContainerSpec.Image != "v1" || back.Specs[0].Name != "shop_web" || len(back.Data) != 1 {
				c.Errorf("want the old web and the secret: %s", ledger.Encode(back))
			}
			own := returnOfCancel(tx, d.ID, api.Author{User: "ann"})
			if len(own.Specs)+len(own.Data) > 0 {
				c.Errorf("the user's own deploy is checked again: %s", ledger.Encode(own))
			}
		})
	})
}

func TestOnlyAdminsLiftAnAdminsLock(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			cluster := proto.CloneOf(tx.Cluster())
			cluster.Access = &api.AccessRecord{Users: []*api.User{
				{Name: "ada", Roles: []string{api.UserAdmin}}, {Name: "dan", Roles: []string{"deploy:shop"}}, {Name: "dora", Roles: []string{"deploy"}},
			}}
			tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
			return nil
		}))
		as := func(author api.Author, verb string) error {
			_, err := c.routes[post+verb](c.Context(), feature.Request{Ref: "shop", Body: []byte("{}"), Author: author})
			return err
		}
		socket, admin, deployer := api.Author{Node: "n1"}, api.Author{User: "ada"}, api.Author{User: "dan"}
		for _, tc := range []struct {
			locks, unlocks api.Author
			denied         bool
		}{{socket, deployer, true}, {admin, deployer, true}, {api.Author{User: "dora"}, deployer, false}, {socket, admin, false}, {deployer, admin, false}} {
			c.must(nil, as(tc.locks, "lock"))
			err := as(tc.unlocks, "unlock")
			if errdefs.IsPermissionDenied(err) != tc.denied || (err != nil) != tc.denied {
				c.Errorf("%+v: %v", tc, err)
			}
			c.must(nil, as(socket, "unlock"))
		}
	})
}
