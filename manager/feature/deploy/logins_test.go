package deploy

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/endpoint"
	"skein/manager/api/knowndb"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/api/variables"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
	"skein/manager/volumes"
)

// fakeDatabase stands for the nodes' side of a trial.
type fakeDatabase struct {
	backuppb.UnimplementedNodeBackupsServer

	password string
	answer   knowndb.Answer // to every login, if it is set
}

func (d *fakeDatabase) SaveDump(r *backuppb.DumpRequest, to grpc.ServerStreamingServer[backuppb.Piece]) error {
	answer := knowndb.Rejected
	if slices.Contains(r.Env, knowndb.TrialPassword+"="+d.password) {
		answer = knowndb.Accepted
	}
	return backuppb.Send(to, func(w io.Writer) error {
		_, err := fmt.Fprintln(w, cmp.Or(d.answer, answer))
		return err
	})
}

// passwordPlace says how the services of loginShop get the password.
type passwordPlace string

const (
	inVariable       passwordPlace = "a variable"
	inFile           passwordPlace = "the Compose file"
	inSecret         passwordPlace = "a secret"
	inReloadedSecret passwordPlace = "a secret that is reloaded"
	inSecretByName   passwordPlace = "a secret with a new name"
)

// passwordOf keeps the scripts of tests short. A value must be long enough to count as a credential.
func passwordOf(word string) string { return "Zq7-" + word + "-pw91" }

func environment(entries ...string) option {
	return func(s *project.Service) { s.Spec.TaskTemplate.ContainerSpec.Env = entries }
}

// loginShop has PostgreSQL and web. The image "bad-hook" stands for a migration that fails, for which web waits.
func (c *cluster) loginShop(place passwordPlace, image, word string, ofWeb ...option) project.Project {
	password := passwordOf(word)
	db := app("db", "postgres:17", storedIn("pg:/var/lib/postgresql/data"), with(`"TaskTemplate":{"Networks":[{"Target":"shop_default"}]}`))
	web := app("web", image, ofWeb...)
	p := shop()
	p.Networks = append(p.Networks, network.CreateRequest{Name: "shop_default", Labels: named("default").Labels})
	p.Source = &project.Source{Files: []project.SourceFile{{Name: "compose.yaml"}}, Basis: c.appRecord().Version}

	switch place {
	case inVariable:
		p.Source.Values = map[string]string{"DB_PASSWORD": password}
		p.Source.Origins = map[string]project.ValueOrigin{"DB_PASSWORD": project.ValueFromFile}
		p.Source.Uses = []project.Use{
			{Kind: project.UseEnv, Object: "shop_db", Key: "POSTGRES_PASSWORD", Text: []string{"${DB_PASSWORD}"}},
			{Kind: project.UseEnv, Object: "shop_web", Key: "URL", Text: []string{"postgres://postgres:${DB_PASSWORD}@db/postgres"}},
		}
		fallthrough
	case inFile:
		environment("POSTGRES_PASSWORD=" + password)(&db)
		environment("URL=postgres://postgres:" + password + "@db/postgres")(&web)

	default:
		name := "key"
		if place == inSecretByName {
			name = "key_" + word
		}
		p.Secrets = []swarm.SecretSpec{{Annotations: named(name), Data: []byte(password + "\n")}}
		environment("POSTGRES_PASSWORD_FILE=/run/secrets/key")(&db)
		for _, s := range []*project.Service{&db, &web} {
			with(`"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretName":"shop_%s","File":{"Name":"key","UID":"0","GID":"0"}}]}}`, name)(s)
			if place == inReloadedSecret {
				s.Spec.Labels["skein.secrets.on-change"] = "file"
			}
		}
	}

	p.Services = []project.Service{db, web}
	if image == "bad-hook" {
		p.Services = append(p.Services, app("migrate", "crash", hook("before")))
	}
	return p
}

// openShop deploys the image "a" with the password "one", on which the database sets up its volume.
func (c *cluster) openShop(place passwordPlace) {
	c.database.password = passwordOf("one")
	c.deploy(c.loginShop(place, "a", "one"), project.Succeeded)
	c.claimAll()
}

// loginOf returns the word of the password that the tasks of a service get.
func (c *cluster) loginOf(service string) string {
	spec := c.service(service).Spec
	text := strings.Join(spec.TaskTemplate.ContainerSpec.Env, " ")
	for _, ref := range rotation.References(spec) {
		c.store.View(func(tx store.ReadTx) { text += string(versions.ForNode(tx, ref.Key()).Data) })
	}
	return wordIn(text)
}

func wordIn(text string) string {
	_, rest, _ := strings.Cut(text, "Zq7-")
	word, _, _ := strings.Cut(rest, "-pw91")
	return word
}

// shopHas wants "IMAGE WORD", with that password in both services.
func (c *cluster) shopHas(want string) {
	c.Helper()
	image, word, _ := strings.Cut(want, " ")
	got := fmt.Sprint(c.service("web").Spec.TaskTemplate.ContainerSpec.Image, " ", c.loginOf("web"), " ", c.loginOf("db"))
	if got != fmt.Sprint(image, " ", word, " ", word) {
		c.Fatalf("the image and the passwords of web and db are %q, want %q", got, want)
	}
}

// playLogins returns what the last step has said.
func (c *cluster) playLogins(place passwordPlace, script string) (said string) {
	for step := range strings.SplitSeq(script, "; ") {
		switch words := strings.Fields(step); words[0] {
		case "alter":
			c.database.password = passwordOf(words[1])
		case "deploy":
			c.deploy(c.loginShop(place, words[1], words[2]), project.Succeeded)
		case "allow":
			c.deployAllowing(c.loginShop(place, words[1], words[2]), project.Succeeded, "shop_db")
		case "failing": // Further words are allowed.
			said = string(ledger.Encode(c.deployAllowing(c.loginShop(place, words[1], words[2]), project.RolledBack, words[3:]...)))
		case "failing-by-itself":
			said = string(ledger.Encode(c.deploy(c.loginShop(place, words[1], words[2], onFailure("rollback")), project.RolledBack)))
		case "set":
			c.changeVariables(settingOf("DB_PASSWORD", passwordOf(words[1])))
		case "rotate":
			c.must(c.call(updateSecretRoute, "shop_key", rotation.Update{Data: []byte(passwordOf(words[1]))}))
			time.Sleep(time.Minute)
		case "reset":
			c.resetDatabase()
		case "rm":
			c.must(c.call(removeRoute, "shop", nil))
		case "rollback":
			var request project.Rollback
			if len(words) > 1 {
				c.must(fmt.Sscan(words[1], &request.To))
			}
			said = string(ledger.Encode(c.await(ask[project.Deploy](c, post+"rollback", "shop", request), project.Succeeded)))
		case "service":
			said = c.rollBackWeb(endpoint.RollbackLastGood)
		case "previous":
			said = c.rollBackWeb("previous")
		default:
			c.Fatalf("unknown step %q", step)
		}
	}
	return said
}

const updateSecretRoute = "POST /skein/secrets/{id}/update"

func (c *cluster) rollBackWeb(how string) (warnings string) {
	web := c.service("web")
	request := &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: how}
	if how == endpoint.RollbackLastGood {
		c.store.View(func(tx store.ReadTx) { request.RollbackTo = lineage.LastGood(tx, web).Revision })
	}

	reply, err := c.control.UpdateService(c.Context(), request)
	c.must(nil, err)
	time.Sleep(time.Minute)
	return strings.Join(reply.Warnings, "\n")
}

func (c *cluster) scaleDatabase(count uint64) {
	db := project.Service{Spec: *ledger.Clone(c.service("db").Spec)}
	db.Spec.Mode.Replicated.Replicas = &count
	c.send(db)
	time.Sleep(time.Minute)
}

func (c *cluster) resetDatabase() {
	c.scaleDatabase(0)
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		catalog := volumes.Open(tx, nil)
		other := "n0"
		if catalog.On("pg", other) != nil {
			other = "n1"
		}
		_, err := catalog.Reset(volume.Request{Name: "pg", Node: other, Force: true}, time.Now())
		tx.Add(catalog.Changes()...)
		return err
	}))
	c.scaleDatabase(1)
}

func TestNoRollbackUndoesAnAcceptedLogin(t *testing.T) {
	const keeps = "the rollback keeps the login that shop_db has accepted"
	everywhere := []passwordPlace{inVariable, inFile, inSecret, inReloadedSecret, inSecretByName}

	tests := []struct {
		name, script string
		places       []passwordPlace // nil: everywhere
		want         string          // for shopHas
		says         string          // unless the secret is reloaded
	}{
		{name: "a bad release beside it", script: "alter two; failing crash two", want: "a two", says: keeps},
		{name: "web rolls back by itself", script: "alter two; failing-by-itself crash two", want: "a two"},
		{name: "web has waited for a bad migration", script: "alter two; failing bad-hook two", want: "a two", says: "the login that shop_db has accepted"},
		{name: "the repaired release", script: "alter two; failing crash two; deploy b two; rollback", want: "a two"},
		{name: "by hand", script: "alter two; deploy b two; rollback", want: "a two", says: keeps},
		{name: "it is all that differs", script: "deploy b one; alter two; deploy b two; rollback", want: "b two", says: "changes nothing"},
		{name: "the next rollback goes further", script: "deploy b one; alter two; deploy b two; rollback; rollback", want: "a two"},
		{name: "by number, past two rotations", script: "alter two; deploy b two; alter three; deploy c three; rollback 1; rollback 1", want: "a three"},
		{name: "a rotation back", script: "alter two; deploy b two; alter one; deploy c one; rollback", want: "b one"},
		{name: "one service", script: "alter two; deploy b two; service", want: "a two", says: keeps},
		{name: "Docker's rollback", script: "alter two; deploy b two; previous", want: "a two", says: keeps},
		{name: "after a removal", script: "alter two; deploy b two; rm; rollback; rollback 1", want: "a two"},
		{name: "env set", places: []passwordPlace{inVariable}, script: "deploy b one; alter two; set two; previous", want: "b two", says: keeps},
		{name: "env set after a rollback", places: []passwordPlace{inVariable}, script: "alter two; failing crash two; alter three; set three", want: "a three"},
		{name: "secret update", places: []passwordPlace{inSecret}, script: "alter two; rotate two; previous", want: "a two", says: keeps},

		{name: "only allowed", script: "failing crash two shop_db", want: "a one"},
		{name: "allowed after an accepted one", script: "alter two; deploy b two; failing crash three shop_db", want: "b two"},
		{name: "an allowed one is not replaced", script: "alter two; deploy b two; allow c three; deploy d three; rollback", want: "c three"},
		{name: "a reset sets it again", places: []passwordPlace{inFile}, script: "alter two; deploy b two; reset; rollback 1", want: "a two"},
	}
	for _, test := range tests {
		places := test.places
		if places == nil {
			places = everywhere
		}

		for _, place := range places {
			t.Run(test.name+", in "+string(place), func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					c.openShop(place)
					said := c.playLogins(place, test.script)

					c.shopHas(test.want)
					if place != inReloadedSecret && !strings.Contains(said, test.says) {
						c.Errorf("no %q in %s", test.says, said)
					}
					for _, untrue := range []string{"Zq7-", "somebody else", "brings back the earlier"} {
						if strings.Contains(said, untrue) {
							c.Errorf("%q is in %s", untrue, said)
						}
					}
				})
			})
		}
	}
}

func TestAFailedChangeOfVariablesKeepsOnlyTheLogin(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.openShop(inVariable)
		c.changeVariables(project.VariableChange{Set: map[string]string{"MODE": "good"}, Services: []string{"web"}})
		c.database.password = passwordOf("two")

		change := project.VariableChange{Set: map[string]string{"DB_PASSWORD": passwordOf("two"), "MODE": "bad"}}
		started := *ask[project.VariableOutcome](c, post+"variables", "shop", change).Deploy
		c.must(c.call("POST /skein/deploys/{id}/cancel", started.ID, nil))
		c.await(started, project.RolledBack)

		c.shopHas("a two")
		var stored map[string]string
		c.store.View(func(tx store.ReadTx) { stored = appvars.InForce(tx, "shop").Values() })
		if mode := variables.EnvironmentOf(c.service("web").Spec)["MODE"]; mode != "good" || stored["MODE"] != "good" || wordIn(stored["DB_PASSWORD"]) != "two" {
			c.Errorf("web has the mode %q, and the stack stores %v", mode, stored)
		}
	})
}

func TestEachCommandTriesTheLoginFirst(t *testing.T) {
	sendFiles := func(isStackDeploy bool) func(*cluster, string) (any, error) {
		return func(c *cluster, query string) (any, error) {
			p := c.loginShop(inVariable, "a", "two")
			p.RunJobs = isStackDeploy
			return c.call(post+"apply", "shop"+query, p)
		}
	}
	tests := []struct {
		name  string
		place passwordPlace
		send  func(c *cluster, query string) (any, error)
	}{
		{name: "deploy", place: inVariable, send: sendFiles(false)},
		{name: "stack deploy", place: inVariable, send: sendFiles(true)},
		{name: "env set", place: inVariable, send: func(c *cluster, query string) (any, error) {
			return c.call(post+"variables", "shop"+query, settingOf("DB_PASSWORD", passwordOf("two")))
		}},
		{name: "secret update", place: inSecret, send: func(c *cluster, query string) (any, error) {
			return c.call(updateSecretRoute, "shop_key"+query, rotation.Update{Data: []byte(passwordOf("two"))})
		}},
	}
	for _, test := range tests {
		for _, way := range []string{"changed first", "allowed"} {
			t.Run(test.name+", "+way, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					c.openShop(test.place)

					_, err := test.send(c, "?allow=shop_web")
					if err == nil || !strings.Contains(err.Error(), "PASSWORD 'NEW'") || strings.Contains(err.Error(), "Zq7-") {
						c.Fatalf("want a refusal with the step and without a password, got %v", err)
					}
					time.Sleep(time.Minute)
					c.shopHas("a one")

					query := "?allow=shop_db"
					if way == "changed first" {
						query = ""
						c.database.password = passwordOf("two")
					}
					c.must(test.send(c, query))
					time.Sleep(time.Minute)
					c.shopHas("a two")
				})
			})
		}
	}
}

func TestWhenALoginCannotBeTried(t *testing.T) {
	tests := []struct {
		name    string
		place   passwordPlace
		prepare func(c *cluster)
		want    string
	}{
		{name: "no task", place: inVariable, prepare: func(c *cluster) { c.scaleDatabase(0) }, want: "no task of it runs"},
		{name: "a removed stack", place: inSecret, prepare: func(c *cluster) { c.playLogins(inSecret, "rm") }, want: "no task of it runs"},
		{name: "no client", place: inVariable, prepare: func(c *cluster) { c.database.answer = knowndb.NoClient }, want: "lacks the database's client"},
		{name: "no server", place: inVariable, prepare: func(c *cluster) { c.database.answer = knowndb.NoServer }, want: "does not respond"},
		{name: "an old node", place: inVariable, prepare: func(c *cluster) { c.database.answer = knowndb.NoVariables }, want: "an earlier version"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.openShop(test.place)
				c.database.password = passwordOf("two")
				test.prepare(c)

				c.refuses("apply", c.loginShop(test.place, "a", "two"), test.want)
				if names := atStake(c.plan(c.loginShop(test.place, "b", "one"))); names != "" {
					c.Errorf("the deployed login is refused for %s", names)
				}
			})
		})
	}
}

func TestWhichDatabasesKeepTheirLogin(t *testing.T) {
	tests := []struct {
		name string
		edit func(db *project.Service)
		want string // the names at stake
	}{
		{name: "the same volume", edit: func(*project.Service) {}, want: "shop_db"},
		{name: "a new name", edit: func(db *project.Service) { db.Spec.Name = "shop_postgres" }, want: "shop_postgres"},
		{name: "a new volume", edit: func(db *project.Service) { db.Spec.TaskTemplate.ContainerSpec.Mounts[0].Source = "other" }, want: "pg"},
		{name: "the variable is removed", edit: environment()},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.openShop(inFile)
				next := c.loginShop(inFile, "a", "two")
				test.edit(&next.Services[0])

				if got := atStake(c.plan(next)); got != test.want {
					c.Errorf("%q is at stake, want %q", got, test.want)
				}
			})
		})
	}
}

func TestRepairingAFirstDeployNeedsNoLogin(t *testing.T) {
	inCluster(t, func(c *cluster) {
		first := c.loginShop(inFile, "a", "one")
		environment()(&first.Services[0])
		started := c.apply(first)
		time.Sleep(2 * time.Second) // The task runs, and has not proved itself yet.
		c.claimAll()
		c.must(c.call("POST /skein/deploys/{id}/cancel", started.ID, nil))
		c.await(started, project.Failed)

		repaired := c.loginShop(inFile, "a", "two")
		c.refuses("apply", repaired, "rejects that login")

		c.database.answer = knowndb.NoServer
		c.deploy(repaired, project.Succeeded)
	})
}
