package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/store/versions"
	"skein/manager/volumes"
)

// playWithRemovals is play with steps that remove the stack.
func (c *cluster) playWithRemovals(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		switch step {
		case "rm":
			c.must(c.call(removeRoute, "shop", nil))
		case "rm -v":
			c.must(c.call(removeRoute, "shop?purge=1", nil))
		case "docker-rm":
			c.removeServices()
			c.must(c.control.RemoveDependency(c.Context(), &api.DependencyRequest{Kind: store.KindSecret, Ref: "shop_key"}))
		case "docker-create-secret":
			spec := swarm.SecretSpec{Annotations: named("key"), Data: []byte("by hand")}
			c.must(c.control.CreateDependency(c.Context(), &api.DependencyRequest{Kind: store.KindSecret, SpecJson: ledger.Encode(spec)}))
		case "rollback-to-1":
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		default:
			c.play(step)
		}
	}
}

// countContents returns how many secrets exist, how many are set aside, and how many documents hold contents.
func (c *cluster) countContents() (counts [3]int) {
	c.store.View(func(tx store.ReadTx) {
		counts[0] = len(tx.Dependencies(store.KindSecret))
		counts[1] = len(versions.AllAside(tx, "shop"))
		counts[2] = len(store.Collection[any]("secret-contents").Names(tx, ""))
	})
	return counts
}

func TestWhatReturnsAfterARemoval(t *testing.T) {
	for _, test := range []struct{ name, script, want string }{
		{"the last revision", "deploy a; deploy b key=second; rm; rollback", "b x1 [] second"},
		{"an earlier one", "deploy a; deploy b key=second; rm; rollback-to-1", "a x1 [] first"},
		{"the history goes on", "deploy a; deploy b key=second; rm; rollback; rollback", "a x1 [] first"},
		{"twice", "deploy a; rm; rm; rollback; rm; rollback", "a x1 [] first"},
		{"an update by hand", "deploy a; update b; rm; rollback", "b x1 [] first"},
		{"not an update that has failed", "deploy a; update crash; rm; rollback", "a x1 [] first"},
		{"not what was rolled back", "deploy a; deploy b; rollback; rm; rollback", "a x1 [] first"},
		{"not a deploy that the removal has ended", "deploy a; deploy hang key=second &; rm; rollback", "a x1 [] first"},
		{"after a deploy that has failed", "deploy a; rm; deploy crash; rollback", "a x1 [] first"},
		{"a rotated secret, by a rollback", "deploy a; rotate; rm; rollback", "a x1 [] rotated"},
		{"a rotated secret, by the old file", "deploy a; rotate; rm; deploy b", "b x1 [] rotated"},
		{"a rotated secret gives way to a new file", "deploy a; rotate; rm; deploy b key=new", "b x1 [] new"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithRemovals(test.script)
				c.webHas(test.want)
			})
		})
	}
}

func TestWhatARemovalLeavesOfSecrets(t *testing.T) {
	for _, test := range []struct {
		name, script string
		want         [3]int // of countContents
		refused      bool   // a rollback is
	}{
		{name: "a plain removal", script: "deploy a; rm", want: [3]int{0, 1, 1}},
		{name: "a rotated one", script: "deploy a; rotate; rm", want: [3]int{1, 0, 1}},
		{name: "the next deploy", script: "deploy a; deploy a key=second; rm; deploy b", want: [3]int{1, 0, 0}},
		{name: "-v", script: "deploy a; rotate; rm -v", refused: true},
		{name: "-v afterwards", script: "deploy a; deploy a key=second; rm; rm -v", refused: true},
		{name: "-v afterwards, of a rotated one", script: "deploy a; rotate; rm; rm -v", refused: true},
		{name: "-v of a successor", script: "deploy a; rm; docker-create-secret; rm -v", refused: true},
		{name: "Docker's client", script: "deploy a; rotate; docker-rm", refused: true},
		{name: "Docker's client removes a successor", script: "deploy a; rm; docker-create-secret; docker-rm", refused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithRemovals(test.script)
				if test.refused {
					c.refuses("rollback", project.Rollback{}, "secret shop_key was deleted: deploy the stack's files again")
				}

				if got := c.countContents(); got != test.want {
					c.Errorf("secrets, those set aside, and contents: got %v, want %v", got, test.want)
				}
			})
		})
	}
}

func TestAPreviewKeepsNoSecret(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.play("deploy a; rotate")
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			tx.Add(previewstate.Records.Put("shop", previewstate.Record{}))
			return nil
		}))

		c.removeShop(2, 0)
		if got := c.countContents(); got != [3]int{} {
			c.Errorf("left: %v", got)
		}
	})
}

func TestWhatIsSaidBeforeARemoval(t *testing.T) {
	for _, test := range []struct {
		name, script, query string
		removable           int
		kept, lost          []string
	}{
		{name: "a secret from a file", script: "deploy a", removable: 2},
		{name: "a rotated secret", script: "deploy a; rotate", removable: 1, kept: []string{"shop_key"}},
		{name: "with -v", script: "deploy a; rotate", query: "&purge=1", removable: 2, lost: []string{"shop_key"}},
		{name: "nothing is left", script: "deploy a; rotate; rm", kept: []string{"shop_key"}},
		{name: "-v ends the way back", script: "deploy a; rm", query: "&purge=1", removable: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithRemovals(test.script)
				c.addAnn("deploy")

				got := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop?removing=shop"+test.query, nil)
				if got.Removable != test.removable || !slices.Equal(got.SecretsKept, test.kept) || !slices.Equal(got.SecretsLost, test.lost) {
					c.Errorf("got %s", ledger.Encode(got))
				}
			})
		})
	}
}

func TestARemovedStackReturnsWhole(t *testing.T) {
	inCluster(t, func(c *cluster) {
		usesConfig := with(`"TaskTemplate":{"ContainerSpec":{"Configs":[{"ConfigName":"shop_motd","File":{"Name":"/motd","UID":"0","GID":"0"}}]}}`)
		version := func(text string) project.Project {
			web := app("web", "v1", binds("/p/conf:/conf:ro"), usesConfig, attached("shop_back"), after("migrate", project.Completed))
			file := withBackNetwork(bound(web, found("/p/conf", "", text)))
			file.Services = append(file.Services, app("migrate", "job", hook(project.HookBefore)))
			file.Configs = []swarm.SecretSpec{{Annotations: named("motd"), Data: []byte("hello")}}
			return file
		}
		c.deploy(version("1"), project.Succeeded)
		c.deploy(version("2"), project.Succeeded)

		if outcome := ask[endpoint.StackRemoval](c, removeRoute, "shop", nil); !outcome.CanRollBack {
			c.Errorf("no way back: %s", ledger.Encode(outcome))
		}
		c.elect()
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded, "Creating file ./conf", "Creating config shop_motd")
		c.sees("web", "/conf=2")
		c.store.View(func(tx store.ReadTx) {
			if !volumes.IsDeployRecorded(tx, "shop") {
				c.Error("the deploy of its file is not recorded")
			}
		})

		c.play("rollback")
		c.sees("web", "/conf=1")
	})
}

func TestARollbackAfterRemovalKeepsPasswords(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playWithPolicies("deploy web:a routes.0=a.test; update " + closedSite)
		c.playWithRemovals("rm; rollback-to-1")
		if got := c.describeGates(); got != "web:a a.test!" {
			c.Errorf("got %s", got)
		}
	})
}

func TestARollbackAfterRemovalKeepsWebhooks(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := shop(app("web", "v1"))
		file.Notify = []string{"https://hooks.example/token"}
		c.deploy(file, project.Succeeded)
		c.playWithRemovals("rm; rollback")

		c.store.View(func(tx store.ReadTx) {
			ofRollback := 0
			for _, sent := range store.Collection[webhook.Message]("webhooks").List(tx, "") {
				if sent.Value.Object == "shop.2" && sent.Value.URL == file.Notify[0] {
					ofRollback++
				}
			}
			if ofRollback != 2 {
				c.Errorf("the rollback has sent %d messages, want its start and its verdict", ofRollback)
			}
		})
	})
}
