package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

var withBuiltInDump = with(`"Labels":{"skein.backup.pg.dump":"true"}`)

// dumpedDatabase has "dump: true" under the volume pg.
func dumpedDatabase(image, mount string, ofStack backup.Settings) project.Project {
	file := shop(app("db", image, storedIn(mount), withBuiltInDump))
	file.Backup = ofStack
	return file
}

func TestWhichBuiltInDumpsAreRefused(t *testing.T) {
	const data = "pg:/var/lib/postgresql/data"
	usual := backup.Settings{"to": "t"}

	for _, test := range []struct {
		name string
		file project.Project
		want string
	}{
		{name: "PostgreSQL", file: dumpedDatabase("postgres:17", data, usual)},
		{name: "the mount of PostgreSQL 18", file: dumpedDatabase("postgres:18", "pg:/var/lib/postgresql", usual)},
		{name: "staging without backups", file: dumpedDatabase("postgres:17", data, backup.SettingsOff())},
		{name: "no target anywhere", file: dumpedDatabase("postgres:17", data, nil), want: "names no target"},
		{name: "another image", file: dumpedDatabase("shop-db:1", data, usual), want: "no commands for the image shop-db"},
		{name: "another volume of the database", file: dumpedDatabase("postgres:17", "pg:/exports", usual), want: "serves no database from this volume"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.want != "" {
					c.refuses("plan", test.file, test.want)
					return
				}
				c.deploy(test.file, project.Succeeded)
			})
		})
	}
}

func TestABuiltInDumpDoesNotBlockARollback(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const data = "pg:/var/lib/postgresql/data"
		c.deploy(shop(app("db", "shop-db:1", storedIn(data))), project.Succeeded)
		c.deploy(dumpedDatabase("postgres:17", data, backup.Settings{"to": "t"}), project.Succeeded)

		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
	})
}

func TestABuiltInDumpWaitsForTheFeatureLevel(t *testing.T) {
	beforeUpgrade := func(t *testing.T) *store.Store {
		s, _ := storetest.New()
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
			Id: "c1", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", OverlayBits: 20, FeatureLevel: api.MinLevel,
		}}})
		return s
	}

	inClusterOf(t, beforeUpgrade, func(c *cluster) {
		_, err := c.call(post+"plan", "shop", dumpedDatabase("postgres:17", "pg:/var/lib/postgresql/data", backup.Settings{"to": "t"}))
		if err == nil || !strings.Contains(err.Error(), api.LevelAdvice) {
			t.Errorf("got %v", err)
		}

		written := with(`"Labels":{"skein.backup.pg.dump":"pg_dumpall","skein.backup.pg.to":"t"}`)
		c.deploy(shop(app("db", "postgres:17", storedIn("pg:/var/lib/postgresql/data"), written)), project.Succeeded)
	})
}
