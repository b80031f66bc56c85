package volumes_test

import (
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestInnerFolderFollowsASwitch(t *testing.T) {
	const outer, inner, spare = "/blog/data", "/blog/data/media", "/blog/data.restored-20010909-014640"
	folder := func(name string, generation uint64) *volumepb.Found {
		return &volumepb.Found{Name: name, Kind: string(volume.Bind), Id: name, Generation: generation}
	}
	untouched := []*volumepb.Found{folder(outer, 1), folder(inner, 1), folder(spare, 1)}

	for _, test := range []struct {
		name      string
		stack     string
		calledOff bool
		disk      []*volumepb.Found
		want      volume.State
	}{
		{name: "nothing is renamed yet", stack: "blog", disk: untouched, want: volume.Switching},
		{name: "between the renames", stack: "blog", disk: untouched[2:], want: volume.Switching},
		{name: "done", stack: "blog", disk: []*volumepb.Found{folder(outer, 2), folder(inner, 2)}, want: volume.Ready},
		{name: "the backup is from before it existed", stack: "blog", disk: []*volumepb.Found{folder(outer, 2)}, want: volume.New},
		{name: "the spare was deleted", stack: "blog", disk: untouched[:2], want: volume.Missing},
		{name: "called off", stack: "blog", calledOff: true, disk: untouched, want: volume.Ready},
		{name: "of another stack", stack: "other", disk: untouched, want: volume.Ready},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			b.commit(volumes.RecordFolder("blog", outer), volumes.RecordFolder(test.stack, inner))
			worker := blogService("worker", mount.Mount{Type: mount.TypeBind, Source: inner, Target: "/media"})
			worker.Labels[api.StackLabel] = test.stack
			b.put(worker)
			b.lists("a", untouched...)
			task := b.run("worker", "a", folder(inner, 1))
			adopt := func(spare string) {
				b.change(func(k *volumes.Catalog) error {
					_, err := k.Adopt(volume.Request{Name: outer, Node: "a", Spare: spare, Force: true}, b.now)
					return err
				})
			}

			adopt(spare)
			order := b.lists("a", untouched...).Switches[0]
			follows := test.stack == "blog"
			isStopped := b.task(task).Desired > api.TaskRunning
			if isStopped != follows || order.TooEarly != follows || (len(order.Inner) == 1) != follows {
				t.Errorf("its task is stopped: %v, and the node is told %v", isStopped, order)
			}

			if test.calledOff {
				adopt("")
			}
			b.lists("a", test.disk...)
			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				if state := k.State(k.On(inner, "a")); state != test.want {
					t.Errorf("it is %s, want %s", state, test.want)
				}
			})
		})
	}
}
