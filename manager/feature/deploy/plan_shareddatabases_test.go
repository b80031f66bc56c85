package deploy

import (
	"cmp"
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
		c.deploy(wayOut, project.Succeeded)
		c.await(ask[project.Deploy](c, post+"apply", "staging", stagingDatabase("postgres:17", binds(postgresFolder))), project.Succeeded)

		// From this rollback on, both stacks run on the folder.
		c.await(ask[project.Deploy](c, post+"rollback", "shop", struct{}{}), project.Succeeded)
		c.deploy(production("postgres:17.1", postgresFolder), project.Succeeded)
		c.deploy(wayOut, project.Succeeded)

		c.refuses("apply", production("postgres:17", postgresFolder), "staging_db")
	})
}
