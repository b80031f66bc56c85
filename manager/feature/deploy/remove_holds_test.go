package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

func TestWhichVolumesAStackHoldsAgainstOthers(t *testing.T) {
	for _, test := range []struct {
		name, script string
		want         bool
	}{
		{"while it runs", "external", true},
		{"after its removal", "external; rm", true},
		{"by its name alone", "own; rm", true},
		{"only an earlier revision has it", "external; none; rm", false},
		{"a failed deploy has dropped it", "external; none fails; rm", true},
		{"removed with -v", "external; purge", false},
		{"-v afterwards", "external; rm; purge", false},
		{"a plain removal after -v", "external; purge; rm", false},
		{"deployed again after -v", "external; purge; external; rm", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for step := range strings.SplitSeq(test.script, "; ") {
					switch mount, outcome, _ := strings.Cut(step, " "); {
					case step == "rm":
						c.must(c.call(removeRoute, "shop", nil))
					case step == "purge":
						c.must(c.call(removeRoute, "shop?purge=1", nil))
					case outcome == "fails":
						c.deploy(shop(app("db", "crash", waysToMount[mount])), project.RolledBack)
					default:
						c.deploy(shop(app("db", "v1", waysToMount[mount])), project.Succeeded)
					}
				}

				c.store.View(func(tx store.ReadTx) {
					if got := VolumesOfOtherStacks(tx, "former"); slices.Contains(got["shop"], "pg") != test.want {
						c.Errorf("got %q", got)
					}
					if got := VolumesOfOtherStacks(tx, "shop"); len(got) > 0 {
						c.Errorf("a stack holds %q against itself", got)
					}
				})
			})
		})
	}
}

func TestATemplateHoldsOnlyTheVolumesOfItsService(t *testing.T) {
	for _, test := range []struct {
		name, source, volume string
		want                 bool
	}{
		{"its own", "{{.Service.Name}}_data", "shop_db_data", true},
		{"another stack's", "{{.Service.Name}}_data", "blog_data", false},
		{"any slot", "{{.Service.Name}}-{{.Task.Slot}}", "shop_db-7", true},
		{"another service's slot", "{{.Service.Name}}-{{.Task.Slot}}", "blog_db-7", false},
		{"any node", "pg-{{.Node.Hostname}}", "pg-n1", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			db := app("db", "v1", with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/d"}]}}`, test.source))

			if got := mountedVolumes("id", &db.Spec); volume.MayExpandTo(got[0], test.volume) != test.want {
				t.Errorf("got %q", got)
			}
		})
	}
}
