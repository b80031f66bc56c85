package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/storetest"
)

func TestMovedTags(t *testing.T) {
	digestOf := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	deployed, moved, built := "db:1@"+digestOf("a"), "db:1@"+digestOf("b"), "db:1@"+digestOf("c")
	data, unchanged := mounts("data"), with("")
	asDocker := with(`"Labels":{%q:""}`, project.LabelReader)
	for name, test := range map[string]struct {
		storage option
		image   string
		change  option
		warns   bool
	}{
		"a named volume":            {data, moved, unchanged, true},
		"a folder":                  {binds("/srv/db:/db"), moved, unchanged, true},
		"a label restarts nothing":  {data, moved, with(`"Labels":{"team":"a"}`), true},
		"the same digest":           {data, deployed, unchanged, false},
		"no volume":                 {mounts(), moved, unchanged, false},
		"a read-only volume":        {mounts("data:ro"), moved, unchanged, false},
		"another tag":               {data, "db:2@" + digestOf("b"), unchanged, false},
		"a digest in the files":     {data, moved, with(`"Labels":{%q:%q}`, ledger.LabelImage, moved), false},
		"another reason to restart": {data, moved, with(`"TaskTemplate":{"ContainerSpec":{"Env":["A=b"]}}`), false},
		"the reader compose":        {data, moved, readAsCompose, false},
		"a build":                   {data, built, unchanged, false},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				build := &api.ImageNameRecord{Name: "docker.io/library/shop-db:plan", Digest: digestOf("c"), ByManager: true, How: "build"}
				storetest.Commit(c, c.store, &api.Change{Kind: &api.Change_PutImageName{PutImageName: build}})
				c.deploy(shop(app("db", deployed, test.storage, asDocker)), project.Succeeded)
				notices := c.plan(shop(app("db", test.image, test.storage, asDocker, test.change))).Notices
				if leads := len(notices) > 0 && strings.Contains(notices[0].Text, "--resolve-image changed"); leads != test.warns {
					c.Errorf("notices: %v", notices)
				}
				if slices.ContainsFunc(notices, func(n project.PlanNotice) bool { return n.Refuses }) {
					c.Errorf("the deploy would ask or refuse: %v", notices)
				}
			})
		})
	}
}
