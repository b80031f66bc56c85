package deploy

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/network"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

// addAnn makes ann, who sends all requests of these tests, a user with some roles.
func (c *cluster) addAnn(roles ...string) {
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		cluster := proto.CloneOf(tx.Cluster())
		cluster.Access = &api.AccessRecord{Users: []*api.User{{Name: "ann", Roles: roles}}}
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
		return nil
	}))
}

// deployNeighbour deploys the service STACK_web.
// A neighbour may share the volume "files".
func (c *cluster) deployNeighbour(stack string, options ...option) {
	c.Helper()
	web := app("web", "v1", options...)
	web.Spec.Name = stack + "_web"
	web.Spec.Labels[api.StackLabel] = stack
	c.await(ask[project.Deploy](c, post+"apply", stack+"?allow=files", shop(web)), project.Succeeded)
}

// ownVolume mounts a volume that the file declares, as opposed to an external one.
func ownVolume(name string) option {
	return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/d","VolumeOptions":{"Labels":{%q:"any"}}}]}}`, name, api.StackLabel)
}

func attached(network string, aliases ...string) option {
	return with(`"TaskTemplate":{"Networks":[{"Target":%q,"Aliases":%s}]}`, network, ledger.Encode(aliases))
}

func withBackNetwork(p project.Project) project.Project {
	p.Networks = []network.CreateRequest{{Name: "shop_back", Driver: "overlay", Labels: named("back").Labels}}
	return p
}

func noticesWith(word string, notices []project.PlanNotice) []project.PlanNotice {
	return slices.DeleteFunc(slices.Clone(notices), func(n project.PlanNotice) bool { return !strings.Contains(n.Text, word) })
}

func TestAPlanNamesItsNeighbours(t *testing.T) {
	type options = []option
	calls := func(url string) option { return with(`"TaskTemplate":{"ContainerSpec":{"Env":["URL=%s"]}}`, url) }
	idle := app("idle", "v1")
	withKey := func(content string) project.Project { return withSecret(shop(app("db", "v1", usesKey)), content) }
	onOwnNetwork := withBackNetwork(shop(idle, app("db", "v1", attached("shop_back"))))
	onCommonNetwork := shop(idle, app("db", "v1", attached("common", "db")))
	writer := shop(idle, app("db", "v1", ownVolume("files")))

	for _, test := range []struct {
		name          string
		before, after project.Project
		neighbour     options
		want          string // in the one notice that names the neighbour; "": there is none
	}{
		{"new content", withKey("a"), withKey("b"), options{usesKey}, "version 1"},
		{"new content that nobody else has", withKey("a"), withKey("b"), nil, ""},
		{"the same content", withKey("a"), withSecret(shop(app("db", "v2", usesKey)), "a"), options{usesKey}, ""},
		{"a secret is dropped", withKey("a"), shop(app("db", "v1")), options{usesKey}, ""},

		{"a volume of the same name", shop(idle), shop(idle, app("db", "v1", storedIn("files:/d:ro"))), options{ownVolume("files")}, "files"},
		{"a volume that was shared before", writer, shop(idle, app("db", "v2", ownVolume("files"))), options{ownVolume("files")}, ""},
		{"an external volume", shop(idle), shop(idle, app("db", "v1", mounts("files"))), options{ownVolume("files")}, ""},
		{"a volume whose reader came first", shop(idle), writer, options{mounts("files:ro")}, ""},
		{"the only writer goes", writer, shop(idle), options{mounts("files:ro")}, "files"},
		{"one of two writers goes", writer, shop(idle), options{mounts("files")}, ""},
		{"the writer is renamed", writer, shop(idle, app("pg", "v1", ownVolume("files"))), options{mounts("files:ro")}, ""},

		{"a service leaves the stack's network", onOwnNetwork, withBackNetwork(shop(idle)), options{attached("shop_back")}, "shop_db"},
		{"a service stays on it", onOwnNetwork, withBackNetwork(shop(app("db", "v2", attached("shop_back")))), options{attached("shop_back")}, ""},
		{"a stranger on a common network", onCommonNetwork, shop(idle), options{attached("common")}, ""},
		{"a caller by alias", onCommonNetwork, shop(idle), options{attached("common"), calls("postgres://me@db:5432/x")}, "shop_db"},
		{"a caller by full name", onCommonNetwork, shop(idle), options{attached("common"), calls("shop_db")}, "shop_db"},
		{"a caller of a longer name", onCommonNetwork, shop(idle), options{attached("common"), calls("db.example.com")}, ""},
		{"a caller of its own db", onCommonNetwork, shop(idle), options{attached("common", "db"), calls("db")}, ""},
		{"the alias stays", onCommonNetwork, shop(app("pg", "v1", attached("common", "db"))), options{attached("common"), calls("db")}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.addAnn("deploy")
				c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"common","Driver":"overlay"}`)}))
				c.deploy(test.before, project.Succeeded)
				c.deployNeighbour("blog", test.neighbour...)

				got := noticesWith("blog_web", c.plan(test.after).Notices)
				if test.want == "" && len(got) > 0 {
					t.Fatalf("got %+v, want no notice", got)
				}
				if test.want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, test.want) || got[0].Refuses) {
					t.Fatalf("got %+v, want one notice with %q that asks nothing", got, test.want)
				}

				c.deploy(test.after, project.Succeeded)
				if again := noticesWith("blog_web", c.plan(test.after).Notices); len(again) > 0 {
					t.Errorf("an unchanged deploy says %+v", again)
				}
			})
		})
	}
}

func TestWhoLearnsOfANeighbour(t *testing.T) {
	for _, test := range []struct {
		name    string
		roles   []string
		isNamed bool
	}{
		{"an admin", []string{api.UserAdmin}, true},
		{"a reader of the other stack", []string{"deploy:shop", "read:blog"}, true},
		{"a deployer of this stack alone", []string{"deploy:shop"}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.addAnn(test.roles...)
				c.deploy(withSecret(shop(app("db", "v1", usesKey)), "a"), project.Succeeded)
				c.deployNeighbour("blog", usesKey)
				rotated := withSecret(shop(app("db", "v1", usesKey)), "b")

				plan := c.plan(rotated)
				removal := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop?removing=shop", nil)
				started := c.apply(rotated)
				if len(plan.Warnings) != 1 || len(removal.RemovalNotices) != 1 || len(started.Warnings) != 1 {
					t.Fatalf("want one warning each: %q, %+v, %q", plan.Warnings, removal.RemovalNotices, started.Warnings)
				}
				for _, response := range []any{plan, removal, started} {
					if text := string(ledger.Encode(response)); strings.Contains(text, "blog") != test.isNamed {
						t.Errorf("want the neighbour named: %v, got %s", test.isNamed, text)
					}
				}

				// "deploy inspect", the history and webhooks all come from the record.
				c.await(started, project.Succeeded)
				c.store.View(func(tx store.ReadTx) {
					if stored := string(ledger.Encode(ledger.Load(tx, started.ID))); strings.Contains(stored, "blog") {
						t.Errorf("the record names the neighbour: %s", stored)
					}
				})
			})
		})
	}
}

func TestRemovalNotices(t *testing.T) {
	type options = []option
	caller := options{attached("shop_back")}
	byName := options{attached("common"), with(`"TaskTemplate":{"ContainerSpec":{"Env":["HOST=shop_cache"]}}`)}

	for _, test := range []struct {
		name      string
		roles     []string
		db        options
		neighbour options
		isPreview bool
		together  []string
		notices   int
	}{
		{name: "a caller loses the database", neighbour: caller, notices: 1},
		{name: "the database does not run", db: options{replicas(0)}, neighbour: caller, notices: 1},
		{name: "a secret stays", neighbour: options{usesKey}, notices: 1},
		{name: "nothing is shared"},
		{name: "the caller goes too", neighbour: caller, together: []string{"blog"}},
		{name: "the caller is a preview", neighbour: caller, isPreview: true},
		{name: "the user may not remove the stack", roles: []string{"read"}, neighbour: caller},
		{name: "a caller on a common network", neighbour: byName, notices: 1},
		{name: "its environment is hidden from the user", roles: []string{"deploy:shop", "read"}, neighbour: byName},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"common","Driver":"overlay"}`)}))
				db := app("db", "v1", append(test.db, usesKey, attached("shop_back"))...)
				c.deploy(withBackNetwork(withSecret(shop(db, app("cache", "v1", attached("common"))), "a")), project.Succeeded)
				c.deployNeighbour("blog", test.neighbour...)

				if test.roles == nil {
					test.roles = []string{"deploy"}
				}
				c.addAnn(test.roles...)
				if test.isPreview {
					c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
						tx.Add(previewstate.Records.Put("blog", previewstate.Record{}))
						return nil
					}))
				}

				query := url.Values{project.RemovingQuery: append(test.together, "shop")}
				got := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop?"+query.Encode(), nil).RemovalNotices
				if len(got) != test.notices {
					t.Errorf("got %+v, want %d notices", got, test.notices)
				}
			})
		})
	}
}
