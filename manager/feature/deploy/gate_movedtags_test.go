package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/storetest"
)

func digestOfDigit(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }

func TestWhichMovedTagsAreRefused(t *testing.T) {
	deployed, moved, loaded := "@"+digestOfDigit("a"), "@"+digestOfDigit("b"), "@"+digestOfDigit("c")
	data, unchanged := storedIn("up:/d"), with("")

	for _, test := range []struct {
		name, before, after string
		storage, change     option
		isRefused           bool
	}{
		{"latest", "wiki:latest", "wiki:latest" + moved, data, unchanged, true},
		{"digits only in the name", "r.test:5000/s3:stable", "r.test:5000/s3:stable" + moved, data, unchanged, true},
		{"another reason to restart", "wiki:latest", "wiki:latest" + moved, data, with(`"TaskTemplate":{"ContainerSpec":{"Env":["A=b"]}}`), true},
		{"a version", "wiki:31-apache", "wiki:31-apache" + moved, data, unchanged, false},
		{"another tag", "wiki:stable", "wiki:latest" + moved, data, unchanged, false},
		{"a digest in the files", "wiki:latest", "wiki:latest" + moved, data, with(`"Labels":{%q:%q}`, ledger.LabelImage, "wiki"+moved), false},
		{"the same digest", "wiki:latest", "wiki:latest" + deployed, data, replicas(0), false},
		{"an image of the cluster", "wiki:latest", "wiki:latest" + loaded, data, unchanged, false},
		{"no volume", "wiki:latest", "wiki:latest" + moved, storedIn(), unchanged, false},
		{"a read-only volume", "wiki:latest", "wiki:latest" + moved, storedIn("up:/d:ro"), unchanged, false},
		{"a cache", "wiki:latest", "wiki:latest" + moved, storedIn("up:/var/cache/wiki"), unchanged, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				own := &api.ImageNameRecord{Name: "docker.io/library/wiki:latest", Digest: digestOfDigit("c"), ByManager: true, How: "load"}
				storetest.Commit(c, c.store, &api.Change{Kind: &api.Change_PutImageName{PutImageName: own}})
				c.deploy(shop(app("web", test.before+deployed, test.storage)), project.Succeeded)
				c.claimAll()

				file := shop(app("web", test.after, test.storage, test.change))
				plan := c.planReviewed(file, project.Review{WithoutPullPolicy: []string{"shop_web"}})
				if isRefused := atStake(plan) != ""; isRefused != test.isRefused {
					t.Errorf("the refusal is: %v", plan.Refusal())
				}
			})
		})
	}
}

// A web service that keeps its image would meet the schema of a hook that follows the tag.
func TestAMovedTagIsDecidedForAllItsServices(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(digit string) project.Project {
			image := "wiki:latest@" + digestOfDigit(digit)
			return shop(app("migrate", image, hook(project.HookBefore)), app("web", image, storedIn("up:/d")))
		}
		c.deploy(file("a"), project.Succeeded)
		c.claimAll()

		refusal := c.planReviewed(file("b"), project.Review{WithoutPullPolicy: []string{"shop_migrate", "shop_web"}}).Refusal()
		for _, want := range []string{"the data of shop_web in volume up on n", `Give shop_migrate and shop_web "pull_policy: missing"`} {
			if refusal == nil || !strings.Contains(refusal.Error(), want) {
				t.Errorf("want %q in: %v", want, refusal)
			}
		}
	})
}
