package deploy

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/project"
)

const postgresFolder = "/app/pg:/var/lib/postgresql/data"

func stagingDatabase(image string, options ...option) project.Project {
	db := app("db", image, options...)
	db.Spec.Name = "staging_db"
	db.Spec.Labels = map[string]string{api.StackLabel: "staging"}
	return bound(db, found("/app/pg"))
}

func TestASecondDatabaseInAFolder(t *testing.T) {
	pgdata := func(dir string) option { return with(`"TaskTemplate":{"ContainerSpec":{"Env":["PGDATA=%s"]}}`, dir) }
	stopped := with(`"Mode":{"Replicated":{"Replicas":0}}`)
	elsewhere := with(`"TaskTemplate":{"Placement":{"Constraints":["node.labels.tier==staging"]}}`)

	for _, test := range []struct {
		name          string
		bind          string
		secondImage   string
		first, second []option
		refused       bool
	}{
		{name: "the same image", refused: true},
		{name: "another tag and registry", secondImage: "example.com:5000/library/postgres:17-alpine", refused: true},
		{name: "a folder above the files", bind: "/app/pg:/var/lib/postgresql/", refused: true},
		{name: "the path of PostgreSQL 18", bind: "/app/pg:/var/lib/postgresql/18/docker", refused: true},
		{name: "the folder above that", bind: "/app/pg:/var/lib/postgresql/18/", refused: true},
		{name: "dumps beside that", bind: "/app/pg:/var/lib/postgresql/dumps"},
		{name: "PGDATA", bind: "/app/pg:/pg", first: []option{pgdata("/pg/a")}, second: []option{pgdata("/pg/a")}, refused: true},
		{name: "two directories of the folder", bind: "/app/pg:/pg", first: []option{pgdata("/pg/a")}, second: []option{pgdata("/pg/b")}},
		{name: "init scripts", bind: "/app/pg:/docker-entrypoint-initdb.d"},
		{name: "no database", secondImage: "backup-postgres"},
		{name: "the first is stopped", first: []option{stopped}},
		{name: "on other nodes", second: []option{elsewhere}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				mounts := binds(cmp.Or(test.bind, postgresFolder))
				c.deploy(bound(app("db", "postgres:17", append(test.first, mounts)...), found("/app/pg")), project.Succeeded)

				staging := stagingDatabase(cmp.Or(test.secondImage, "postgres:17"), append(test.second, mounts)...)
				_, err := c.call(post+"plan", "staging", staging)
				if test.refused && !errdefs.IsFailedPrecondition(err) || !test.refused && err != nil {
					t.Errorf("got %v, want a refusal: %v", err, test.refused)
				}
			})
		})
	}
}

func TestStacksThatShareADatabaseStillDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		production := func(image, bind string) project.Project {
			return bound(app("db", image, binds(bind)), found("/app/pg"))
		}
		wayOut := production("postgres:17", "/srv/own:/var/lib/postgresql/data")
		c.deploy(production("postgres:17", postgresFolder), project.Succeeded)
		c.deployAllowing(wayOut, project.Succeeded, "/app/pg")
		c.await(ask[project.Deploy](c, post+"apply", "staging", stagingDatabase("postgres:17", binds(postgresFolder))), project.Succeeded)

		// From this rollback on, both stacks run on the folder.
		c.await(ask[project.Deploy](c, post+"rollback", "shop", struct{}{}), project.Succeeded)
		c.deploy(production("postgres:17.1", postgresFolder), project.Succeeded)
		c.deployAllowing(wayOut, project.Succeeded, "/app/pg")

		c.refuses("apply", production("postgres:17", postgresFolder), "staging_db")
	})
}

// databaseVolume mounts the volume "pgdata" at PostgreSQL's directory. fields is JSON that is merged into the mount.
func databaseVolume(fields string) option {
	return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"pgdata","Target":"/var/lib/postgresql/data"%s}]}}`, fields)
}

// verdictOnDatabases returns "refused" or "".
func (c *cluster) verdictOnDatabases(stack string, file project.Project) string {
	_, err := c.call(post+"plan", stack, file)
	if err == nil {
		return ""
	}
	if errdefs.IsFailedPrecondition(err) && strings.Contains(err.Error(), "replicated-databases") {
		return "refused"
	}
	return err.Error()
}

func TestASecondDatabaseInAVolume(t *testing.T) {
	type options = []option
	runs := func(program string) option { return with(`"TaskTemplate":{"ContainerSpec":{"Args":[%q]}}`, program) }
	boundAs := func(name string) option {
		return databaseVolume(`,"Source":"` + name + `","VolumeOptions":{"DriverConfig":{"Options":{"type":"none","o":"bind","device":"/srv/pg"}}}`)
	}
	template := databaseVolume(`,"Source":"{{.Service.Name}}"`)

	for _, test := range []struct {
		name          string
		first, second options
		want          string
	}{
		{name: "a fixed name", want: "refused"},
		{name: "two volumes that bind one folder", first: options{boundAs("a")}, second: options{boundAs("b")}, want: "refused"},
		{name: "the same start script", first: options{runs("/start")}, second: options{runs("/start")}, want: "refused"},
		{name: "the second is unclear", second: options{runs("/backup")}},
		{name: "the first is unclear", first: options{runs("/backup")}},
		{name: "the second is a client", second: options{runs("pg_dump")}},
		{name: "the first is a client", first: options{runs("psql")}},
		{name: "a job", second: options{with(`"Mode":{"ReplicatedJob":{}}`)}, want: "refused"},
		{name: "a hook with a script", second: options{hook("before"), runs("/migrate")}},
		{name: "read-only", second: options{databaseVolume(`,"ReadOnly":true`)}},
		{name: "another subpath", second: options{databaseVolume(`,"VolumeOptions":{"Subpath":"staging"}`)}},
		{name: "a template", first: options{template}, second: options{template}},
		{name: "the copy of another node", second: options{on("n2")}},
		{name: "the first has no replica", first: options{replicas(0)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				common := options{databaseVolume(""), on("n1")}
				c.deploy(shop(app("db", "postgres:17", slices.Concat(common, test.first)...)), project.Succeeded)

				db := app("db", "postgres:17", slices.Concat(common, test.second)...)
				db.Spec.Name = "staging_db"
				db.Spec.Labels[api.StackLabel] = "staging"
				if got := c.verdictOnDatabases("staging", shop(db)); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestASecondRedis(t *testing.T) {
	type options = []option
	unsaved := with(`"TaskTemplate":{"ContainerSpec":{"Args":["--save",""]}}`)
	appends := with(`"TaskTemplate":{"ContainerSpec":{"Args":["--save","","--appendonly","yes"]}}`)
	path := binds("/srv/redis:/data")
	folder := binds("/app/pg:/data")
	volume := databaseVolume(`,"Target":"/data"`)

	for _, test := range []struct {
		name          string
		first, second options
		want          string
	}{
		{name: "a path of the node", first: options{path}, second: options{path}, want: "refused"},
		{name: "that path of another node", first: options{path}, second: options{path, on("n2")}},
		{name: "that path of a node that is to join", first: options{path}, second: options{path, on("later")}},
		{name: "the first saves nothing", first: options{path, unsaved}, second: options{path}},
		{name: "the second saves nothing", first: options{path}, second: options{path, unsaved}},
		{name: "a copy that saves nothing, on a volume", first: options{volume, unsaved}, second: options{volume, unsaved}},
		{name: "the same in a project folder", first: options{folder, unsaved}, second: options{folder, unsaved}},
		{name: "an append-only file", first: options{path, appends}, second: options{path, appends}, want: "refused"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				common := options{on("n1")}
				c.deploy(bound(app("db", "redis:8", slices.Concat(common, test.first)...), found("/app/pg")), project.Succeeded)

				if got := c.verdictOnDatabases("staging", stagingDatabase("redis:8", slices.Concat(common, test.second)...)); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestASecondDatabaseInOneStack(t *testing.T) {
	file := func(image, names string) project.Project {
		p := shop()
		p.Prune = true
		for word := range strings.FieldsSeq(names) {
			name, count, _ := strings.Cut(word, "=")
			p.Services = append(p.Services, app(name, image, databaseVolume(""), on("n1"), with(`"Mode":{"Replicated":{"Replicas":%s}}`, cmp.Or(count, "1"))))
		}
		return p
	}

	for _, test := range []struct{ name, before, after, want string }{
		{name: "an update", before: "db", after: "db"},
		{name: "a rename", before: "db", after: "pg"},
		{name: "a new service", before: "db", after: "db pg", want: "refused"},
		{name: "two new services", before: "db", after: "main pg", want: "refused"},
		{name: "a hand-over from one without replicas", before: "db", after: "db=0 pg"},
		{name: "its replica returns", before: "db=0 pg", after: "db pg", want: "refused"},
		{name: "a second replica", before: "db", after: "db=2", want: "refused"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(file("postgres:17", test.before), project.Succeeded)

				if got := c.verdictOnDatabases("shop", file("postgres:17.1", test.after)); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}
