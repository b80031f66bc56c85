package volumes_test

import (
	"cmp"
	"strings"
	"testing"

	"skein/manager/api/memberset"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestWhichCachesMoveAlong(t *testing.T) {
	for _, test := range []struct {
		name, image, args, target, label string
		replicas                         uint64
		unwritten                        bool
		want                             bool
	}{
		{name: "a plain Redis", want: true},
		{name: "it has not saved yet", unwritten: true, want: true},
		{name: "it persists, and has not saved yet", args: "--save,60,1", unwritten: true, want: true},
		{name: "it persists, so its task waits", args: "--appendonly,yes"},
		{name: "it saves nothing", args: "--save,"},
		{name: "a client", args: "redis-cli,monitor"},
		{name: "two replicas", replicas: 2},
		{name: "a member", label: memberset.Label},
		{name: "it runs anywhere", label: store.LabelVolumeHome},
		{name: "another cache", image: "acme/app", target: "/tmp"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			db := blogService("db")
			db.Mode.Replicated.Replicas = new(cmp.Or(test.replicas, 1))
			db.TaskTemplate.ContainerSpec.Image = cmp.Or(test.image, "redis:7")
			if test.args != "" {
				db.TaskTemplate.ContainerSpec.Args = strings.Split(test.args, ",")
			}
			if test.label != "" {
				db.Labels[test.label] = "off"
			}
			b.put(db)

			files := anonymousAt(cmp.Or(test.target, volume.CacheDirectory))
			files.Unwritten = test.unwritten
			b.run("db", "a", files)

			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				if got := k.List()[0].Copies[0].MovesAlong; got != test.want {
					t.Errorf("got %v, want %v", got, test.want)
				}
			})
		})
	}
}
