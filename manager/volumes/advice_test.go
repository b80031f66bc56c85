package volumes_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestFailoverIsAdvisedOnlyWithAStandby(t *testing.T) {
	for script, want := range map[string]bool{"down a": false, "standby b; down a": true, "standby b; down a; down b": false} {
		b := blog{newCluster(t)}
		b.play(script)
		b.read(func(_ store.ReadTx, k *volumes.Catalog) {
			if why := k.Why(k.On("data", "a")); strings.Contains(why, "skein volume failover data") != want {
				t.Errorf("%s: %s", script, why)
			}
		})
	}
}

func TestAPartialMoveNamesTheWholeCommand(t *testing.T) {
	for running, want := range map[bool]string{
		true:  "skein volume mv --live /blog/conf data b",
		false: "skein volume mv --from a /blog/conf data b",
	} {
		b := newBlog(t)
		b.commit(volumes.RecordFolder("blog", confFolder.Source))
		b.put(blogService("db", confFolder, mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data"}))
		task := b.run("db", "a", confFound("y", false), found("x", "1")[0])
		if !running {
			b.reach(task, api.TaskFailed)
		}
		b.read(func(_ store.ReadTx, k *volumes.Catalog) {
			err := k.Move(&api.VolumeMove{Volumes: []string{confFolder.Source}, FromNode: "a", ToNode: "b"})
			if err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}

func TestUnusedDataHasANoteBesideAnEmptyVolume(t *testing.T) {
	for kind, wantNote := range map[mount.Type]bool{mount.TypeVolume: true, mount.TypeTmpfs: false} {
		b := newBlog(t)
		b.put(blogService("db", confFolder))
		b.run("db", "a", confFound("x", false))
		b.put(blogService("db", mount.Mount{Type: kind, Source: "new", Target: "/conf"}))
		b.read(func(tx store.ReadTx, k *volumes.Catalog) {
			outlook := k.Outlook()
			outlook.Add(tx.Service("db"), true)
			outlook.AddUnused("blog")
			if v := outlook.Planned()[0]; v.Effect != volume.LeftUnused || (v.Note != "") != wantNote {
				t.Errorf("%s: %+v", kind, v)
			}
		})
	}
}

func TestAPlanReportsSplitDataOnlyForTasksThatWillRun(t *testing.T) {
	tests := []struct {
		name      string
		state     api.TaskState
		changes   bool
		wantSplit bool
	}{
		{name: "a past run on the data's former node", state: api.TaskComplete},
		{name: "a task that runs there", state: api.TaskRunning, wantSplit: true},
		{name: "a run that this plan causes", state: api.TaskComplete, changes: true, wantSplit: true},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			data := mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data"}
			b := newBlog(t)
			b.put(blogService("db", data))
			b.put(blogService("job", data))
			b.run("db", "a", found("x", "1")[0])
			b.reach(b.assign("job", "b"), test.state)

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				outlook := k.Outlook()
				outlook.Add(tx.Service("db"), false)
				outlook.Add(tx.Service("job"), test.changes)

				planned := outlook.Planned()
				isSplit := slices.ContainsFunc(planned, func(v volume.Planned) bool { return v.Effect == volume.CreatedEmpty })
				if isSplit != test.wantSplit {
					t.Errorf("the plan has %+v", planned)
				}
			})
		})
	}
}
