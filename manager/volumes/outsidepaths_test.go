package volumes_test

import (
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestAdviceOnABoundFolder(t *testing.T) {
	const folder = "/srv/data"
	b := blog{emptyCluster(t)}
	service := blogService("db", volumeOn("none", "bind", folder))
	b.put(service)
	b.run("db", "a", &volumepb.Found{Name: folder, Kind: string(volume.Bind), Id: "x", Generation: 1})

	var plan, wait, removal string
	b.read(func(tx store.ReadTx, k *volumes.Catalog) {
		outlook := k.Outlook()
		outlook.Add(tx.Service("db"), true)
		plan = outlook.Planned()[0].Note
		wait = k.WaysOut(folder, downNode)
		removal = k.AdviceOnOutsidePath("a")
	})

	delete(service.Labels, project.LabelReader) // The replicas of a Compose service would follow the first.
	b.scale(service, 2)
	missing := b.claim(b.assignSlot("db", 2, "b"), &volumepb.Found{Name: folder, Kind: string(volume.Bind), Absent: true}).MissingFolder

	for _, test := range []struct {
		name string
		text string
		want []string
	}{
		{"a plan", plan, []string{"even if it writes nothing", ":ro", "home=off"}},
		{"a waiting task", wait, []string{":ro", "home=off"}},
		{"removing its node", removal, []string{":ro", "home=off", "skein volume rm --node a /srv/data"}},
		{"a node without it", missing.GetAdvice(), []string{"is on node a", "skein.volume.group=db"}},
		{"the node to create it on", missing.GetCreateOn(), []string{"a"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, want := range test.want {
				if !strings.Contains(test.text, want) {
					t.Errorf("%q lacks %q", test.text, want)
				}
			}
		})
	}
}
