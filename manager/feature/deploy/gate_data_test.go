package deploy

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
)

// storedIn gives a service of a Compose file mounts: TARGET or SOURCE:TARGET, then perhaps :ro, or :nfs=DEVICE.
func storedIn(list ...string) option {
	return func(s *project.Service) {
		s.Spec.Labels[project.LabelReader] = project.ReaderCompose
		container := s.Spec.TaskTemplate.ContainerSpec
		for _, text := range list {
			container.Mounts = append(container.Mounts, parseMount(text))
		}
	}
}

func parseMount(text string) mount.Mount {
	parts := strings.Split(text, ":")
	if len(parts) == 1 {
		return mount.Mount{Type: mount.TypeVolume, Target: text}
	}

	m := mount.Mount{Type: mount.TypeBind, Source: parts[0], Target: parts[1], ReadOnly: slices.Contains(parts, "ro")}
	if ledger.IsPath(m.Source) {
		return m
	}

	m.Type = mount.TypeVolume
	m.VolumeOptions = &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: "shop"}}
	if device, isNFS := strings.CutPrefix(parts[len(parts)-1], "nfs="); isNFS {
		m.VolumeOptions.DriverConfig = &mount.Driver{Options: map[string]string{"type": "nfs", "o": "addr=nas.test", "device": ":" + device}}
	}
	return m
}

// claimAll does for each running task what its node does before the start. Its image declares these volumes.
// Nothing has written to a path that ends in "unwritten".
func (c *cluster) claimAll(imageVolumes ...string) {
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		catalog := volumes.Open(tx, nil)
		for _, t := range tx.Tasks() {
			if ledger.KeepsRunning(t) {
				found := foundBy(tx.Service(t.ServiceID), t.Slot, imageVolumes)
				catalog.Claim(&volumepb.ClaimRequest{NodeId: t.NodeID, TaskId: t.ID, Start: true, Found: found})
			}
		}
		tx.Add(catalog.Changes()...)
		return nil
	}))
}

func foundBy(svc *store.Service, slot uint64, imageVolumes []string) (found []*volumepb.Found) {
	add := func(name string, kind volume.Kind, target string) {
		unwritten := strings.HasSuffix(target, "unwritten")
		found = append(found, &volumepb.Found{Name: name, Kind: string(kind), Id: name, Generation: 1, Unwritten: unwritten})
	}

	anonymous := slices.Clone(imageVolumes)
	for _, m := range ledger.MountsOfSpec(svc.Spec) {
		anonymous = slices.DeleteFunc(anonymous, func(target string) bool { return target == m.Target })
		if m.Source == "" {
			anonymous = append(anonymous, m.Target)
		}
	}

	for _, need := range volumes.Needs(svc.Spec, svc.Id, slot) {
		add(need.Name, need.Kind, need.Name)
	}
	for _, target := range anonymous {
		add(volume.UnnamedName(svc.Name, slot, target), volume.Unnamed, target)
	}
	return found
}

func TestWhichEditsAbandonData(t *testing.T) {
	const pgData = "/var/lib/postgresql/data"
	db := func(mounts ...string) project.Service { return app("db", "v1", storedIn(mounts...)) }
	postgres := func(mounts ...string) project.Service { return app("db", "postgres:17", storedIn(mounts...)) }
	web := func(mounts ...string) project.Service { return app("web", "v1", storedIn(mounts...)) }
	changed := func(s project.Service, o option) project.Service { o(&s); return s }
	env := func(entry string) option { return with(`"TaskTemplate":{"ContainerSpec":{"Env":[%q]}}`, entry) }
	anonymous := func(target string) string { return volume.UnnamedName("shop_db", 1, target) }
	persists := with(`"TaskTemplate":{"ContainerSpec":{"Args":["redis-server","--appendonly","yes"]}}`)
	savesNothing := with(`"TaskTemplate":{"ContainerSpec":{"Args":["redis-server","--save",""]}}`)

	for _, test := range []struct {
		name          string
		before, after project.Project
		imageVolume   string
		nextVolumes   []string // of the second deploy's image, if they differ
		restored      string   // a volume that a person has filled
		removed       bool     // the stack, between the two
		want          string
	}{
		{name: "a new image", before: shop(db("pg:/d")), after: shop(app("db", "v2", storedIn("pg:/d")))},
		{name: "a volume is added", before: shop(db("pg:/d")), after: shop(db("pg:/d", "more:/more"))},
		{name: "a volume is renamed", before: shop(db("pg:/d")), after: shop(db("pgdata:/d")), want: "pg"},
		{name: "the same after a removal", before: shop(db("pg:/d")), after: shop(db("pgdata:/d")), removed: true, want: "pg"},
		{name: "the former volume is mounted beside the new one", before: shop(db("pg:/d")), after: shop(db("new:/d", "pg:/old")), want: "pg"},
		{name: "two volumes swap", before: shop(db("a:/a", "b:/b")), after: shop(db("a:/b", "b:/a")), want: "a b"},
		{name: "a folder becomes a volume", before: shop(db("/srv/pg:/d")), after: shop(db("pg:/d")), want: "/srv/pg"},
		{name: "a volume that was restored for it", before: shop(db("/srv/pg:/d")), after: shop(db("pg:/d")), restored: "pg"},
		{name: "an unwritten folder", before: shop(db("/srv/unwritten:/d")), after: shop(db("pg:/d"))},
		{name: "the folder above is mounted", before: shop(db("/srv/app/pg:/app/pg")), after: shop(db("/srv/app:/app"))},
		{name: "a volume inside a folder is dropped", before: shop(db("/srv/app:/app", "up:/app/up")), after: shop(db("/srv/app:/app")), want: "up"},
		{name: "a mount is dropped", before: shop(db("up:/up")), after: shop(db())},
		{name: "a mount moves", before: shop(db("up:/up")), after: shop(db("up:/files"))},
		{name: "a mount gives way to the image's volume", before: shop(db("pg:/d")), after: shop(db("pg:/typo")), imageVolume: "/d", want: "pg"},
		{name: "a reader gets another volume", before: shop(db("a:/d:ro")), after: shop(db("b:/d:ro"))},
		{name: "a cache", before: shop(db("a:/app/node_modules", "b:/app/cache")), after: shop(db("c:/app/node_modules", "d:/app/cache"))},
		{name: "a volume that is named as a cache", before: shop(db("gem_cache:/gems")), after: shop(db("gem_cache_app:/gems"))},
		{name: "a volume whose name only begins so", before: shop(db("cache_data:/d")), after: shop(db("new:/d")), want: "cache_data"},
		{name: "a database in a volume that is named as a cache", before: shop(postgres("cache:" + pgData)), after: shop(postgres("new:" + pgData)), want: "cache"},
		{name: "a database's init script", before: shop(postgres("pg:"+pgData, "/srv/init.sql:/docker-entrypoint-initdb.d/init.sql")), after: shop(app("pg", "postgres:17", storedIn("pg:"+pgData)))},
		{name: "temporary files", before: shop(db(), web("a:/app/temp/")), after: shop(db())},
		{name: "a service that may start empty", before: shop(changed(db("a:/d"), with(`"Labels":{"skein.volume.home":"off"}`))), after: shop(db("b:/d"))},
		{name: "an anonymous volume gets a name", before: shop(db()), after: shop(db("pg:/d")), imageVolume: "/d"},
		{name: "an anonymous volume becomes a folder", before: shop(db("/d")), after: shop(db("/srv/pg:/d")), want: anonymous("/d")},
		{name: "a template that names the same volume", before: shop(db("pg1:/d")), after: shop(db("pg{{.Task.Slot}}:/d"))},

		{name: "a share is renamed", before: shop(db("a:/d:nfs=/x")), after: shop(db("b:/d:nfs=/x"))},
		{name: "another share", before: shop(db("a:/d:nfs=/x")), after: shop(db("b:/d:nfs=/y")), want: "a"},
		{name: "a local volume becomes a share", before: shop(db("a:/d")), after: shop(db("a:/d:nfs=/x")), want: "a"},
		{name: "a share becomes external", before: shop(db("a:/d:nfs=/x")), after: shop(db("a:/d"))},

		{
			name: "the path of a database is corrected", before: shop(postgres("pg:/var/lib/postgresql")), after: shop(postgres("pg:" + pgData)),
			imageVolume: pgData, want: anonymous(pgData),
		},
		{name: "a database loses its mount", before: shop(postgres("pg:" + pgData)), after: shop(postgres()), want: "pg"},
		{name: "PGDATA moves down", before: shop(postgres("pg:" + pgData)), after: shop(changed(postgres("pg:"+pgData), env("PGDATA="+pgData+"/pgdata"))), want: "pg"},
		{name: "PGDATA moves with its mount", before: shop(postgres("pg:" + pgData)), after: shop(changed(postgres("pg:/pg"), env("PGDATA=/pg")))},

		{name: "a new image lacks the volume", before: shop(db()), after: shop(app("db", "v2", storedIn())), imageVolume: "/d", nextVolumes: []string{}, want: anonymous("/d")},
		{name: "the file mounts that path", before: shop(db("pg:/d")), after: shop(app("db", "v2", storedIn("pg:/d"))), imageVolume: "/d", nextVolumes: []string{}},
		{
			name: "PostgreSQL 18 ran with that mount before", before: shop(app("db", "postgres:18", storedIn("pg:"+pgData))),
			after: shop(app("db", "postgres:18.1", storedIn("pg:"+pgData))), imageVolume: "/var/lib/postgresql",
		},
		{
			name: "Bitnami's image has a volume above its directory", before: shop(app("db", "bitnami/postgresql:17", storedIn("pg:/bitnami/postgresql/data"))),
			after: shop(app("db", "bitnami/postgresql:17.1", storedIn("pg:/bitnami/postgresql/data"))), nextVolumes: []string{"/bitnami/postgresql"},
		},
		{name: "Redis 8", before: shop(app("db", "redis:7", storedIn(), persists)), after: shop(app("db", "redis:8", storedIn(), persists)), imageVolume: "/data", nextVolumes: []string{}},

		{name: "a stateless service is removed", before: shop(db("pg:/d"), web()), after: shop(db("pg:/d"))},
		{name: "a service with data is removed", before: shop(db("pg:/d"), web()), after: shop(web()), want: "shop_db"},
		{name: "it is not pruned", before: shop(db("pg:/d"), web()), after: project.Project{Services: []project.Service{web()}}},
		{name: "a renamed service keeps its volume", before: shop(db("pg:/d")), after: shop(web("pg:/d"))},
		{name: "a renamed service has an anonymous volume", before: shop(db()), after: shop(web()), imageVolume: "/d", want: "shop_db"},
		{name: "the same after the stack's removal", before: shop(db()), after: shop(web()), imageVolume: "/d", removed: true, want: "shop_db"},
		{name: "a removed stack returns without a service", before: shop(postgres("pg:"+pgData), web()), after: shop(web()), removed: true},
		{name: "a renamed database", before: shop(postgres("pg:" + pgData)), after: shop(app("pg", "postgres:17", storedIn("pg:"+pgData)))},
		{name: "its new image is unknown", before: shop(postgres("pg:" + pgData)), after: shop(web("pg:" + pgData))},
		{name: "its path is mistyped", before: shop(postgres("pg:" + pgData)), after: shop(app("pg", "postgres:17", storedIn("pg:/var/lib/postgres"))), want: "shop_db"},
		{name: "only a sidecar stays with a database", before: shop(postgres("pg:"+pgData), web("pg:/backup")), after: shop(web("pg:/backup")), want: "shop_db"},
		{name: "an unwritten anonymous volume", before: shop(db("/unwritten")), after: shop(web())},
		{name: "a reader stays", before: shop(db("up:/d"), web("up:/d:ro")), after: shop(web("up:/d:ro"))},
		{name: "only a reader stays with a database", before: shop(postgres("pg:"+pgData), web("pg:/d:ro")), after: shop(web("pg:/d:ro")), want: "shop_db"},
		{name: "a plain Redis is removed", before: shop(app("db", "redis", storedIn())), after: shop(web()), imageVolume: "/data"},
		{name: "a Redis that saves nothing", before: shop(app("db", "redis", storedIn("r:/data"), savesNothing)), after: shop(web())},
		{name: "an unrelated volume comes as a service goes", before: shop(db(), web("a:/d")), after: shop(web("a:/d", "b:/e"))},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				var declared []string
				if test.imageVolume != "" {
					declared = []string{test.imageVolume}
				}
				c.deploy(test.before, project.Succeeded)
				c.claimAll(declared...)
				if test.restored != "" {
					c.reportFrom("n3", &volumepb.Found{Name: test.restored, Kind: string(volume.Named), Id: "r", Generation: 1})
				}
				if test.removed {
					c.removeShop(len(test.before.Services), 0)
				}
				if test.nextVolumes != nil {
					declared = test.nextVolumes
				}

				plan := c.planReviewed(test.after, project.Review{ImageVolumes: map[string][]string{"shop_db": declared}})
				if got := atStake(plan); got != test.want {
					t.Errorf("at stake: %q, want %q: %v", got, test.want, plan.Refusal())
				}
			})
		})
	}
}

func TestEachReleaseMayHaveItsOwnFolder(t *testing.T) {
	release := func(folder string) project.Project {
		return bound(app("web", "v1", storedIn(folder+":/app")), project.Bind{Path: ".", Source: folder, Why: "its path is absolute"})
	}

	inCluster(t, func(c *cluster) {
		c.deploy(release("/releases/1"), project.Succeeded)
		c.claimAll()
		c.deploy(release("/releases/2"), project.Succeeded)
	})
}

func TestTheFileMayPutItsOwnFilesInThePlaceOfAPath(t *testing.T) {
	onNode := project.Bind{Path: "./conf", Source: "/shop/conf", Relative: true, Data: true}
	uploaded := project.Bind{Path: "./conf", Source: "/ci/conf", Relative: true, Decided: project.BindFiles, Files: []project.File{{Name: "page"}}}

	inCluster(t, func(c *cluster) {
		c.deploy(bound(app("web", "v1", storedIn("/shop/conf:/conf")), onNode), project.Succeeded)
		c.claimAll()
		if err := c.plan(bound(app("web", "v1", storedIn("/ci/conf:/conf:ro")), uploaded)).Refusal(); err != nil {
			t.Error(err)
		}
	})
}

// TestTheGateJudgesOnlyTheChange: whatever a stack has been allowed, its file passes from then on, also with a new image or fewer replicas.
func TestTheGateJudgesOnlyTheChange(t *testing.T) {
	sources := []string{"a", "b", "/srv/a", "/srv/b", "nas"}
	for seed := range uint64(8) {
		inCluster(t, func(c *cluster) {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 5 {
				name := []string{"db", "web"}[random.IntN(2)]
				host := []string{"", "a.test", "b.test"}[random.IntN(3)]
				storage := sources[random.IntN(len(sources))] + ":/d"
				file := func(image string, count int) project.Project {
					return shop(app(name, image, routedAt(host), storedIn(storage), replicas(count)))
				}

				c.deployAllowing(file("v1", 1), project.Succeeded, strings.Fields(atStake(c.plan(file("v1", 1))))...)
				c.claimAll()
				for _, next := range []project.Project{file("v1", 1), file("v2", 1), file("v1", 0)} {
					if err := c.plan(next).Refusal(); err != nil {
						t.Fatalf("seed %d: %v", seed, err)
					}
				}
			}
		})
	}
}
