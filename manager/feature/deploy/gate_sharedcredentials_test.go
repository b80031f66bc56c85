package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// supplying returns the deploy of a stack of the project shop. Each value is [KIND ]NAME=TEXT. Without a kind it is a variable of
// the shell. "hook" is a variable that ends a webhook's URL, and "unused" one that no task gets.
func supplying(stack string, values ...string) planRequest {
	file := reading(stack, "v1", "shop")
	file.Source.Values, file.Source.Origins = map[string]string{}, map[string]project.ValueOrigin{}
	source, spec := file.Source, &file.Services[0].Spec
	container := spec.TaskTemplate.ContainerSpec
	supply := &project.Supply{}

	for _, value := range values {
		left, text, _ := strings.Cut(value, "=")
		kind, name, hasKind := strings.Cut(left, " ")
		if !hasKind {
			kind, name = "shell", left
		}

		supplied := project.SuppliedValues{Source: kind, Kind: project.KindVariable, Names: []string{name}}
		use := project.Use{Kind: project.UseEnv, Object: spec.Name, Key: name, Text: []string{"${" + name + "}"}}
		inEnvironment := text
		switch kind {
		case "literal":
			container.Env = append(container.Env, name+"="+text)
			continue
		case "secret":
			full := stack + "_" + name
			file.Secrets = append(file.Secrets, swarm.SecretSpec{Annotations: swarm.Annotations{Name: full, Labels: spec.Labels}, Data: []byte(text)})
			container.Secrets = append(container.Secrets, &swarm.SecretReference{
				SecretName: full, File: &swarm.SecretReferenceFileTarget{Name: name, UID: "0", GID: "0"},
			})
			supply.Values = append(supply.Values, project.SuppliedValues{Source: kind, Kind: project.KindSecretFile, Names: []string{full}})
			continue
		case "env_file":
			use = project.Use{Kind: project.UseEnvFile, Object: spec.Name, Key: name, File: stack + ".env"}
			supplied.Kind, supplied.File, supplied.Service = project.KindEnvFileKey, use.File, spec.Name
		case "committed":
			supplied.Committed = supplied.Names
		case "dotenv":
			source.Origins[name] = project.ValueFromFile
			source.Inputs.ReadEnvFiles = []string{".env"}
		case "hook":
			const url = "https://hooks.slack.com/services/"
			use.Key, use.Text, inEnvironment = "SLACK_WEBHOOK_URL", []string{url + "${" + name + "}"}, url+text
		case "unused":
			use = project.Use{Kind: project.UseOther, Key: "services.web.image", Text: use.Text}
		}

		if use.Kind != project.UseOther {
			container.Env = append(container.Env, use.Key+"="+inEnvironment)
		}
		if use.Kind != project.UseEnvFile {
			source.Values[name] = text
		}
		source.Uses = append(source.Uses, use)
		supply.Values = append(supply.Values, supplied)
	}
	return planRequest{stack: stack, file: file, review: project.Review{Supply: supply}}
}

func (r planRequest) allowing(names ...string) planRequest {
	r.review.Allow = names
	return r
}

// refOf returns the stack and query of a client that has just read the stack's record.
func (c *cluster) refOf(r planRequest) string {
	if r.review.Supply != nil {
		c.store.View(func(tx store.ReadTx) {
			r.review.Supply.After, _ = appvars.FindSource(tx, r.stack, appvars.AfterAllRevisions)
		})
	}
	return r.stack + "?" + r.review.Query()
}

func (c *cluster) deployRequest(r planRequest) {
	c.Helper()
	c.await(ask[project.Deploy](c, post+"apply", c.refOf(r), r.file), project.Succeeded)
}

func (c *cluster) planRequest(r planRequest) project.Plan {
	c.Helper()
	return ask[project.Plan](c, post+"plan", c.refOf(r), r.file)
}

func TestTheCredentialOfAnotherStack(t *testing.T) {
	const (
		key1, key2, testKey = "STRIPE_KEY=live-key-1", "STRIPE_KEY=live-key-2", "STRIPE_KEY=test-key-1"
		secret1, secret2    = "secret key=live-key-1\n", "secret key=live-key-2\n"
		hook1, hook2        = "hook ROOM=T024BE7LD/B024BE7LH/x1Y2z3A4b5C6d7E8f9G0h1I2", "hook ROOM=T024BE7LD/B024BE7LH/q9W8e7R6t5Y4u3I2o1P0a9S8"
	)
	wordpress := []string{"literal WORDPRESS_DB_HOST=web", "WORDPRESS_DB_PASSWORD=open-sesame", "MARIADB_ROOT_PASSWORD=root-sesame"}
	live := func(values ...string) planRequest { return supplying("live", values...) }
	own := func(values ...string) planRequest { return supplying("shop", values...) }
	url := func(password, database string) string {
		return "DATABASE_URL=postgres://app:" + password + "@db.example.com/" + database
	}
	edited := func(r planRequest, edit func(*planRequest)) planRequest {
		edit(&r)
		return r
	}
	readingDotEnv := func(r *planRequest) {
		r.review.NewEnvFiles = project.NewEnvFiles{Project: "shop", Files: []project.NewEnvFile{{Path: ".env"}}}
	}

	for _, test := range []struct {
		name      string
		before    []planRequest
		isRemoved bool // after those deploys
		next      planRequest
		want      string
	}{
		{name: "a variable", before: []planRequest{live(key1)}, next: own(key1), want: "STRIPE_KEY"},
		{name: "a key of an env_file", before: []planRequest{live("env_file " + key1)}, next: own("env_file " + key1), want: "STRIPE_KEY"},
		{name: "a secret's file", before: []planRequest{live(secret1)}, next: own(secret1), want: "shop_key"},
		{name: "under another name", before: []planRequest{live(secret1)}, next: own(key1), want: "STRIPE_KEY"},
		{name: "the login of an outside database", before: []planRequest{live(url("p%40ss", "a"))}, next: own(url("p%40ss", "b")), want: "DATABASE_URL"},
		{name: "the end of a webhook's URL", before: []planRequest{live(hook1)}, next: own(hook1), want: "ROOM"},
		{name: "in the place of its own", before: []planRequest{live(key1), own(testKey)}, next: own(key1), want: "STRIPE_KEY"},
		{name: "in the place of its own secret", before: []planRequest{live(secret1), own(secret2)}, next: own(secret1), want: "shop_key"},
		{
			name: "by stack deploy", before: []planRequest{live(key1)},
			next: edited(own(key1), func(r *planRequest) { r.file.RunJobs = true }), want: "STRIPE_KEY",
		},

		{name: "a value of its own", before: []planRequest{live(key1)}, next: own(testKey)},
		{name: "one that the other has replaced", before: []planRequest{live(key1), live(key2)}, next: own(key1)},
		{name: "a committed value", before: []planRequest{live(key1)}, next: own("committed " + key1)},
		{name: "a literal", before: []planRequest{live("literal " + key1)}, next: own("literal "+key1, "WORKERS=1")},
		{name: "the app's own key", before: []planRequest{live("SECRET_KEY=signs-cookies")}, next: own("SECRET_KEY=signs-cookies")},
		{
			name:   "the passwords of its own database, as the recipe for WordPress copies them",
			before: []planRequest{live(wordpress...)}, next: own(wordpress...),
		},
		{
			name:   "a setting that is a word of a literal",
			before: []planRequest{live("literal REDIS_URL=redis://cache.example.com/1")}, next: own("literal REDIS_URL=redis://cache.example.com/1", "unused TAG=1"),
		},
		{
			name:   "another project",
			before: []planRequest{edited(live(key1), func(r *planRequest) { r.file.Source.Inputs.Project = "blog" })}, next: own(key1),
		},
		{
			name:   "a client that does not say what is committed",
			before: []planRequest{live(key1)}, next: edited(own(key1), func(r *planRequest) { r.review.Supply = nil }),
		},

		{name: "it has it already", before: []planRequest{live(key1), own(key1).allowing("STRIPE_KEY")}, next: own(key1, "WORKERS=2")},
		{name: "it moves to a secret", before: []planRequest{live(key1), own(key1).allowing("STRIPE_KEY")}, next: own(secret1)},
		{name: "it had it before stack rm", before: []planRequest{live(key1), own(key1).allowing("STRIPE_KEY")}, isRemoved: true, next: own(key1)},
		{name: "its secret had it before stack rm", before: []planRequest{live(secret1), own(secret1).allowing("shop_key")}, isRemoved: true, next: own(secret1)},
		{name: "it had another before stack rm", before: []planRequest{live(secret1), own(secret2)}, isRemoved: true, next: own(secret1), want: "shop_key"},

		{name: "a rotation", before: []planRequest{live(key1), own(key1).allowing("STRIPE_KEY"), live(key2)}, next: own(key2)},
		{name: "a rotation of a secret", before: []planRequest{live(secret1), own(secret1).allowing("shop_key"), live(secret2)}, next: own(secret2)},
		{name: "a rotation of a webhook", before: []planRequest{live(hook1), own(hook1).allowing("ROOM"), live(hook2)}, next: own(hook2)},
		{
			name:   "a rotation of a login for two databases",
			before: []planRequest{live(url("one", "a")), own(url("one", "b")).allowing("DATABASE_URL"), live(url("two", "a"))}, next: own(url("two", "b")),
		},
		{
			name:   "they have shared another name",
			before: []planRequest{live(key1, "MAPS_API_KEY=maps-1"), own(testKey, "MAPS_API_KEY=maps-1").allowing("MAPS_API_KEY")},
			next:   own(key1, "MAPS_API_KEY=maps-1"), want: "STRIPE_KEY",
		},
		{
			name:   "they have stopped sharing it",
			before: []planRequest{live(key1), own(key1).allowing("STRIPE_KEY"), own(testKey)}, next: own(key1), want: "STRIPE_KEY",
		},
		{
			name:   "they have shared only a placeholder",
			before: []planRequest{live("committed " + testKey), own("committed " + testKey), live(key1)}, next: own(key1), want: "STRIPE_KEY",
		},

		{name: "the other's env file is refused once", before: []planRequest{live("dotenv " + key1)}, next: edited(own("dotenv "+key1), readingDotEnv), want: ".env"},
		{name: "that file is allowed", before: []planRequest{live("dotenv " + key1)}, next: edited(own("dotenv "+key1), readingDotEnv).allowing(".env")},
		{
			name: "that allows no secret", before: []planRequest{live("dotenv "+key2, secret1)},
			next: edited(own("dotenv "+key2, secret1), readingDotEnv).allowing(".env"), want: "shop_key",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, request := range test.before {
					c.deployRequest(request)
				}
				if test.isRemoved {
					c.must(c.call(removeRoute, "shop?purge=1", nil))
				}

				plan := c.planRequest(test.next)
				notices := string(ledger.Encode(plan.Notices))
				if got := atStake(plan); got != test.want {
					c.Errorf("at stake: %q, want %q: %s", got, test.want, notices)
				}
				if strings.Contains(notices, "live-key") {
					c.Errorf("a notice shows a value: %s", notices)
				}
			})
		})
	}
}

func TestAStoredVariableWithTheCredentialOfAnotherStack(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deployRequest(supplying("live", "STRIPE_KEY=live-key-1"))
		c.must(c.call(post+"variables", "shop", project.VariableChange{Set: map[string]string{"STRIPE_KEY": "live-key-1"}}))

		first := supplying("shop", "literal STRIPE_KEY=live-key-1") // as a client adds it to a service whose files do not mention it
		first.file.Source.Basis = 1
		if got := atStake(c.planRequest(first)); got != "STRIPE_KEY" {
			c.Errorf("at stake: %q", got)
		}
	})
}

func TestAPreviewIsNoOwnerOfCredentials(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.openPreview()
		c.deployRequest(supplying(previewStack, "STRIPE_KEY=test-key-1"))

		if got := atStake(c.planRequest(supplying("shop", "STRIPE_KEY=test-key-1"))); got != "" {
			c.Errorf("at stake: %q", got)
		}
	})
}

func TestCustomersRotateASharedKeyInAnyOrder(t *testing.T) {
	inCluster(t, func(c *cluster) {
		customers := []string{"acme", "bolt", "cora"}
		for _, stack := range customers {
			c.deployRequest(supplying(stack, "MAIL_API_KEY=first").allowing("MAIL_API_KEY"))
		}

		for _, key := range []string{"second", "third"} {
			slices.Reverse(customers)
			for _, stack := range customers {
				c.deployRequest(supplying(stack, "MAIL_API_KEY="+key))
			}
		}
	})
}
