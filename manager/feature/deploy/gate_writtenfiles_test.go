package deploy

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/control"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/manager/volumes"
)

// namesRefused returns what --allow would have to name.
func (c *cluster) namesRefused(r planRequest) string {
	var names []string
	for _, refusal := range c.refusalsOf(r) {
		names = append(names, refusal.Allow)
	}

	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestWhichEditsLeaveWrittenFilesBehind(t *testing.T) {
	web := func(mounts ...string) project.Service { return app("web", "v1", storedIn(mounts...)) }
	worker := func(mounts ...string) project.Service { return app("worker", "v1", storedIn(mounts...)) }
	const uploads = "up:/app/uploads"
	hasUploads := nodeDisks{"up": "added"}

	for _, test := range []struct {
		name          string
		before, after project.Project
		disks         nodeDisks
		want          string
	}{
		{name: "a typo", before: shop(web(uploads)), after: shop(web("up:/app/upload")), disks: hasUploads, want: "up"},
		{name: "a typo while a worker shares the files", before: shop(web(uploads), worker(uploads)), after: shop(web("up:/app/upload"), worker(uploads)), disks: hasUploads, want: "up"},
		{name: "a dropped mount", before: shop(web(uploads)), after: shop(web()), disks: hasUploads, want: "up"},
		{name: "a dropped folder", before: shop(web("/srv/up:/up")), after: shop(web()), disks: nodeDisks{"/srv/up": "added"}, want: "/srv/up"},
		{name: "a dropped share", before: shop(web(uploads + ":nfs=/x")), after: shop(web()), disks: hasUploads, want: "up"},
		{name: "a dropped empty volume", before: shop(web(uploads)), after: shop(web()), disks: nodeDisks{"up": "nothing"}},
		{name: "a dropped mount without an answer", before: shop(web(uploads)), after: shop(web())},
		{name: "a dropped cache", before: shop(web("up:/app/cache")), after: shop(web()), disks: hasUploads},
		{name: "a dropped read-only mount", before: shop(web(uploads + ":ro")), after: shop(web()), disks: hasUploads},
		{name: "one of two mounts is dropped", before: shop(web(uploads, "up:/old")), after: shop(web(uploads)), disks: hasUploads},
		{name: "a worker takes the files over", before: shop(web(uploads), worker()), after: shop(web(), worker(uploads)), disks: hasUploads},
		{name: "only a worker keeps them", before: shop(web(uploads), worker(uploads)), after: shop(web(), worker(uploads)), disks: hasUploads, want: "up"},

		{name: "an empty volume is renamed", before: shop(web(uploads)), after: shop(web("new:/app/uploads")), disks: nodeDisks{"up": "nothing"}},
		{name: "a rename without an answer", before: shop(web(uploads)), after: shop(web("new:/app/uploads")), want: "up"},

		{name: "a first volume over added files", before: shop(web()), after: shop(web(uploads)), disks: nodeDisks{"/app/uploads": "added"}, want: "shop_web:/app/uploads"},
		{name: "a first folder over them", before: shop(web()), after: shop(web("/srv/up:/up")), disks: nodeDisks{"/up": "added"}, want: "shop_web:/up"},
		{name: "a first volume over the image's files", before: shop(web()), after: shop(web(uploads)), disks: nodeDisks{"/app/uploads": "nothing"}},
		{name: "a first volume without an answer", before: shop(web()), after: shop(web(uploads))},
		{name: "a first volume for logs", before: shop(web()), after: shop(web("up:/app/logs")), disks: nodeDisks{"/app/logs": "added"}},
		{name: "a read-only folder over generated files", before: shop(web()), after: shop(web("/srv/conf:/conf:ro")), disks: nodeDisks{"/conf": "added", "/srv/conf": "other"}},
		{name: "a first volume inside another", before: shop(web("all:/app")), after: shop(web("all:/app", uploads)), disks: nodeDisks{"all:/uploads": "added"}, want: "shop_web:/app/uploads"},
		{name: "a folder that is mounted where it was", before: shop(web("/srv:/app")), after: shop(web("/srv:/app", "/srv/up:/app/up")), disks: nodeDisks{"/srv": "added"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(test.before, project.Succeeded)
				c.claimAll()

				if got := c.namesRefused(planRequest{file: test.after, disks: test.disks}); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestAMountFollowsItsImage(t *testing.T) {
	const former, moved = "/app/public/files", "/app/private/files"

	for _, test := range []struct {
		name, mount          string
		deployedHas, nextHas []string
		want                 string
	}{
		{name: "the image has moved its volume", mount: "up:" + moved, deployedHas: []string{former}, nextHas: []string{moved}},
		{name: "the image declares its first", mount: "up:" + moved, nextHas: []string{moved}},
		{name: "a typo in the new path", mount: "up:/app/private/file", deployedHas: []string{former}, nextHas: []string{moved}, want: "up"},
		{name: "the image keeps the former path too", mount: "up:" + moved, nextHas: []string{former, moved}, want: "up"},
		{name: "the path was a volume all along", mount: "up:/unwritten", deployedHas: []string{"/unwritten"}, nextHas: []string{"/unwritten"}, want: "up"},
		{name: "another volume at the new path", mount: "new:" + moved, nextHas: []string{moved}, want: "up"},
		{name: "a read-only mount", mount: "up:" + moved + ":ro", nextHas: []string{moved}, want: "up"},
		{name: "the image declares none", mount: "up:" + moved, nextHas: []string{}, want: "up"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1", storedIn("up:"+former))), project.Succeeded)
				c.claimAll(test.deployedHas...)

				got := c.namesRefused(planRequest{
					file:   shop(app("web", "v2", storedIn(test.mount))),
					review: project.Review{ImageVolumes: map[string][]string{"shop_web": test.nextHas}},
					disks:  nodeDisks{"up": "added"},
				})
				if got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

// postgresImage is what the official image of a version declares.
type postgresImage struct{ volume, directory string }

var postgresImages = map[string]postgresImage{
	"17":   {"/var/lib/postgresql/data", "/var/lib/postgresql/data"},
	"17.1": {"/var/lib/postgresql/data", "/var/lib/postgresql/data"},
	"18":   {"/var/lib/postgresql", "/var/lib/postgresql/18/docker"},
	"18.1": {"/var/lib/postgresql", "/var/lib/postgresql/18/docker"},
	"19":   {"/var/lib/postgresql", "/var/lib/postgresql/19/docker"},
}

func reviewOfUpgrade(from, to string) project.Review {
	return project.Review{
		ImageVolumes:     map[string][]string{"shop_db": {postgresImages[to].volume}},
		ImageDirectories: map[string]project.ImageDirectories{"shop_db": {Deployed: postgresImages[from].directory, Next: postgresImages[to].directory}},
	}
}

func TestTheImageSaysWherePostgreSQLHasItsFiles(t *testing.T) {
	const home, data = "/var/lib/postgresql", "/var/lib/postgresql/data"
	anonymous := func(target string) string { return volume.UnnamedName("shop_db", 1, target) }
	pgdata := func(directory string) option {
		return with(`"TaskTemplate":{"ContainerSpec":{"Env":["PGDATA=%s"]}}`, directory)
	}

	for _, test := range []struct {
		name, from, to string
		mounts         []string
		edit           option
		want           string
	}{
		{name: "17 to 18 with a volume at its home", from: "17", to: "18", mounts: []string{"pg:" + home}, want: anonymous(data)},
		{name: "17 to 18 with a volume at its data", from: "17", to: "18", mounts: []string{"pg:" + data}, want: "pg"},
		{name: "17 to 18 without a mount", from: "17", to: "18", want: anonymous(data)},
		{name: "17 to 18 with a first name for its volume", from: "17", to: "18", edit: storedIn("pg:" + data), want: anonymous(data)},
		{name: "18 to 19", from: "18", to: "19", mounts: []string{"pg:" + home}, want: "pg"},
		{name: "18 to 19 without a mount", from: "18", to: "19", want: anonymous(home)},
		{name: "18 to 19 with a volume at its directory", from: "18", to: "19", mounts: []string{"pg:" + home + "/18/docker"}, want: "pg"},
		{name: "a minor version of 17", from: "17", to: "17.1", mounts: []string{"pg:" + home}},
		{name: "a minor version of 18", from: "18", to: "18.1", mounts: []string{"pg:" + home}},
		{name: "a minor version of 18 with the old mount", from: "18", to: "18.1", mounts: []string{"pg:" + data}},
		{name: "the service's PGDATA wins", from: "17", to: "18", mounts: []string{"pg:" + data}, edit: pgdata(data)},
		{name: "so does its option", from: "17", to: "18", mounts: []string{"pg:" + data}, edit: with(`"TaskTemplate":{"ContainerSpec":{"Args":["-D",%q]}}`, data)},
		{name: "the service spells out the image's PGDATA", from: "18", to: "18", mounts: []string{"pg:" + home}, edit: pgdata(home + "/18/docker")},
	} {
		for _, repository := range []string{"postgres", "getlago/postgres-partman"} {
			t.Run(test.name+" of "+repository, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					c.deploy(shop(app("db", repository+":"+test.from, storedIn(test.mounts...))), project.Succeeded)
					c.claimAll(postgresImages[test.from].volume)

					next := app("db", repository+":"+test.to, storedIn(test.mounts...))
					if test.edit != nil {
						test.edit(&next)
					}
					if got := c.namesRefused(planRequest{file: shop(next), review: reviewOfUpgrade(test.from, test.to)}); got != test.want {
						t.Errorf("at stake: %q, want %q", got, test.want)
					}
				})
			})
		}
	}
}

func TestARollbackDoesNotDisarmTheRefusalOfAMajorVersion(t *testing.T) {
	file := func(version string) project.Project {
		return shop(app("db", "postgres:"+version, storedIn("pg:/var/lib/postgresql/data")))
	}

	inCluster(t, func(c *cluster) {
		c.deploy(file("17"), project.Succeeded)
		c.claimAll(postgresImages["17"].volume)

		allowed := reviewOfUpgrade("17", "18")
		allowed.Allow = []string{"pg"}
		c.await(ask[project.Deploy](c, post+"apply", "shop?"+allowed.Query(), file("18")), project.Succeeded)
		c.claimAll(postgresImages["18"].volume)
		c.await(ask[project.Deploy](c, post+"rollback", "shop", struct{}{}), project.Succeeded)
		c.claimAll(postgresImages["17"].volume)

		for version, want := range map[string]string{"18": "pg", "17.1": ""} {
			if got := c.namesRefused(planRequest{file: file(version), review: reviewOfUpgrade("17", version)}); got != want {
				t.Errorf("at stake for %s: %q, want %q", version, got, want)
			}
		}
	})
}

func TestANewStackOnTheHostOfARemovedOne(t *testing.T) {
	for _, test := range []struct {
		name, host, volume string
		has                string
		want               string
	}{
		{name: "it is renamed", host: "a.test", volume: "store_up", has: "added", want: "shop_up"},
		{name: "it keeps the volume's name", host: "a.test", volume: "shop_up", has: "added"},
		{name: "the volume is empty", host: "a.test", volume: "store_up", has: "nothing"},
		{name: "the node does not answer", host: "a.test", volume: "store_up"},
		{name: "another app", host: "a.test", volume: "store_media", has: "added"},
		{name: "another host", host: "b.test", volume: "store_up", has: "added"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1", routedAt("a.test"), storedIn("shop_up:/up"))), project.Succeeded)
				c.claimAll()
				c.removeShop(1, 0)

				web := app("web", "v1", routedAt(test.host), mounts(test.volume))
				web.Spec.Name = "store_web"
				web.Spec.Labels[api.StackLabel] = "store"
				if test.volume != "shop_up" {
					ledger.MountsOfSpec(&web.Spec)[0].VolumeOptions = &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: "store"}}
				}

				request := planRequest{stack: "store", file: project.Project{Services: []project.Service{web}}, disks: nodeDisks{"shop_up": test.has}}
				if got := c.namesRefused(request); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestWhichScaleUpsSplitFiles(t *testing.T) {
	const html = "/var/www/html"
	autoscaled := with(`"Labels":{"skein.autoscale.max":"4","skein.autoscale.cpu":"70%%"}`)

	for _, test := range []struct {
		name        string
		imageVolume string
		mounts      []string
		earlier     []int // the replicas of the deploys so far
		scale       option
		has         string
		refused     bool
	}{
		{name: "files in the image's volume", imageVolume: "/data", has: "added", refused: true},
		{name: "files in an anonymous mount", mounts: []string{"/data"}, has: "added", refused: true},
		{name: "new bounds for the autoscaler", imageVolume: "/data", scale: autoscaled, has: "added", refused: true},
		{name: "only caches in it", imageVolume: "/data", has: "nothing"},
		{name: "no answer", imageVolume: "/data"},
		{name: "a volume for a cache", imageVolume: "/app/.next/cache", has: "added"},
		{name: "a volume for logs", imageVolume: "/app/var/log", has: "added"},
		{name: "uploads that a worker shares", mounts: []string{"up:/data"}, has: "added"},
		{name: "WordPress with a named wp-content", imageVolume: html, mounts: []string{"content:" + html + "/wp-content"}, has: "added"},
		{name: "WordPress with only named logs", imageVolume: html, mounts: []string{"out:" + html + "/logs"}, has: "added", refused: true},
		{name: "from 3 to 1 and back", imageVolume: "/data", earlier: []int{3, 1}, has: "added"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				file := func(scale option) project.Project {
					return shop(app("web", "v1", storedIn(test.mounts...), scale), app("worker", "v1", storedIn("up:/data")))
				}
				if test.earlier == nil {
					test.earlier = []int{1}
				}
				if test.scale == nil {
					test.scale = replicas(3)
				}

				for _, count := range test.earlier {
					c.deploy(file(replicas(count)), project.Succeeded)
					c.claimAll(strings.Fields(test.imageVolume)...)
				}

				disks := nodeDisks{cmp.Or(test.imageVolume, "/data"): test.has}
				got := c.namesRefused(planRequest{file: file(test.scale), disks: disks})
				if test.refused && got != "shop_web" || !test.refused && got != "" {
					t.Errorf("at stake: %q, want a refusal: %v", got, test.refused)
				}

				err := c.updateWebWithDisks(disks, test.scale, "another")
				if test.refused && !errdefs.IsFailedPrecondition(err) || !test.refused && err != nil {
					t.Errorf("by hand: got %v, want a refusal: %v", err, test.refused)
				}
				if test.refused {
					c.must(nil, c.updateWebWithDisks(disks, test.scale, "shop_web"))
				}
			})
		})
	}
}

// updateWebWithDisks is "service update" with --allow.
func (c *cluster) updateWebWithDisks(disks nodeDisks, edit option, allowed string) error {
	askNodes := func(ctx context.Context, questions []volumes.FilesQuestion) volumes.AddedFiles {
		added := volumes.AddedFiles{}
		for _, q := range questions {
			if answer, err := (pathServer{disks: disks}).FindAddedFiles(ctx, q.Request()); err == nil {
				added[q] = answer.Examples
			}
		}
		return added
	}
	server := control.New(control.Config{Store: c.store, Managers: plan.Alone{}, AskForAddedFiles: askNodes, Logger: slog.New(slog.DiscardHandler)})

	web := func() (svc *store.Service) {
		c.must(nil, c.store.View(func(tx store.ReadTx) { svc = tx.ServiceByName("shop_web") }))
		return svc
	}
	before := web()
	next := project.Service{Spec: *ledger.Clone(before.Spec)}
	edit(&next)
	next.Spec.Labels[volume.LabelAllow] = allowed

	_, err := server.UpdateService(c.Context(), &api.UpdateRequest{Ref: before.Id, Version: before.Meta.GetVersion(), SpecJson: ledger.Encode(next.Spec)})
	if web().Spec.Labels[volume.LabelAllow] != "" {
		c.Error("the label for --allow was stored")
	}
	return err
}

// TestTheRecipesScaleUp has each task write to all that it mounts.
func TestTheRecipesScaleUp(t *testing.T) {
	for _, recipe := range []string{"django", "laravel", "nextjs", "rails", "wordpress"} {
		t.Run(recipe, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				text, err := os.ReadFile("../../../docs/frameworks/" + recipe + "/compose.yaml")
				c.must(nil, err)
				file, review := c.readManualFile(string(text))
				c.providePrerequisites(string(text), file)

				disks := nodeDisks{}
				withReplicas := func(count uint64) project.Project {
					scaled := ledger.Clone(file)
					for _, s := range scaled.Services {
						if route.IsRouted(&s.Spec) {
							s.Spec.Mode.Replicated.Replicas = &count
						}
						for _, m := range ledger.MountsOfSpec(&s.Spec) {
							disks[m.Target] = "added"
						}
					}
					return scaled
				}

				c.await(ask[project.Deploy](c, post+"apply", "shop?"+review.Query(), withReplicas(1)), project.Succeeded)
				c.claimAll()
				if got := c.namesRefused(planRequest{file: withReplicas(3), review: review, disks: disks}); got != "" {
					t.Errorf("at stake: %q", got)
				}
			})
		})
	}
}
