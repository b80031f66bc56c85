package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// waysToMount has the ways in which a file can declare the volume pg.
var waysToMount = map[string]option{
	"own":      with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"pg","Target":"/d","VolumeOptions":{"Labels":{%q:"shop"}}}]}}`, api.StackLabel),
	"external": with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"pg","Target":"/d","VolumeOptions":{}}]}}`),
	"none":     replicas(1),
}

func TestWhichVolumesAStackDeclaresExternal(t *testing.T) {
	for _, test := range []struct {
		name, script string
		want         bool
	}{
		{"its own", "own", false},
		{"its own, after the removal", "own; rm", false},
		{"only that key has changed", "own; external", true},
		{"after the removal", "own; external; rm", true},
		{"the file no longer has it", "own; external; none; rm", true},
		{"its own again", "external; own; rm", false},
		{"a failed deploy has declared it", "own; external fails; rm", true},
		{"a failed deploy has taken it", "external; own fails; rm", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for step := range strings.SplitSeq(test.script, "; ") {
					switch mount, outcome, _ := strings.Cut(step, " "); {
					case step == "rm":
						c.removeShop(1, 0)
					case outcome == "fails":
						c.deploy(shop(app("db", "crash", waysToMount[mount])), project.RolledBack)
					default:
						c.deploy(shop(app("db", "v1", waysToMount[mount])), project.Succeeded)
					}
				}

				c.store.View(func(tx store.ReadTx) {
					if got := ledger.ExternalVolumes(tx, "shop"); slices.Contains(got, "pg") != test.want {
						c.Errorf("got %q", got)
					}
				})
			})
		})
	}
}

func TestAnExternalVolumeOutlastsManyRemovedStacks(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("db", "v1", waysToMount["own"], on("n1"))), project.Succeeded)
		c.reportFrom("n1", &volumepb.Found{Name: "pg", Kind: string(volume.Named), Id: "pg", Generation: 1, Stack: "shop"})
		c.deploy(shop(app("db", "v1", waysToMount["external"], on("n1"))), project.Succeeded)
		c.removeShop(1, 0)

		for i := range 2 * ledger.KeptRemoved {
			c.await(ask[project.Deploy](c, post+"apply", fmt.Sprint("branch", i), shop()), project.Succeeded)
		}

		c.store.View(func(tx store.ReadTx) {
			if got := ledger.ExternalVolumes(tx, "shop"); !slices.Contains(got, "pg") {
				c.Errorf("got %q", got)
			}
		})
	})
}
