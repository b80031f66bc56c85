package volumes_test

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

func (b blog) reportOf(task string, report *api.TaskReport) {
	report.TaskId, report.NodeId = task, b.task(task).NodeID
	b.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
}

func TestWhichCopiesHaveAFailedInit(t *testing.T) {
	crash := reason.Reason{Code: reason.Exited}
	pg := func(isEmpty bool) *volumepb.Found {
		return &volumepb.Found{Name: "pg", Kind: string(volume.Named), Id: "x", Generation: 1, Empty: isEmpty}
	}
	move := func(_ store.ReadTx, k *volumes.Catalog) error {
		return k.Move(&api.VolumeMove{Volumes: []string{"pg"}, FromNode: "a", ToNode: "b"})
	}
	failOver := func(tx store.ReadTx, k *volumes.Catalog) error {
		k.HandOver(k.On("pg", "a"), tx.Node("b"), 1)
		return nil
	}
	restore := func(_ store.ReadTx, k *volumes.Catalog) error {
		_, err := k.Adopt(volume.Request{Name: "pg", Node: "a", Spare: "pg.restored-1", Force: true}, time.Now())
		return err
	}

	for _, test := range []struct {
		name, image           string
		end                   reason.Reason
		hadFiles, leftNothing bool
		then                  func(store.ReadTx, *volumes.Catalog) error
		want                  bool
	}{
		{name: "a crash", image: "mariadb:11", end: crash, want: true},
		{name: "its health check ends it", image: "mariadb:11", end: reason.Reason{Code: reason.Unhealthy}, want: true},
		{name: "its node reboots", image: "mariadb:11", end: reason.Reason{Code: reason.Exited, Cause: reason.ByNode}},
		{name: "its port is taken", image: "mariadb:11", end: reason.Reason{Code: reason.PortTaken}},
		{name: "the volume had files", image: "mariadb:11", end: crash, hadFiles: true},
		{name: "the crash has left nothing", image: "mariadb:11", end: crash, leftNothing: true},
		{name: "no database", image: "acme/app", end: crash},
		{name: "after a move", image: "mariadb:11", end: crash, then: move, want: true},
		{name: "after a failover", image: "mariadb:11", end: crash, then: failOver, want: true},
		{name: "after a restore", image: "mariadb:11", end: crash, then: restore},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			db := blogService("db", mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: "/var/lib/mysql"})
			db.TaskTemplate.ContainerSpec.Image = test.image
			b.put(db)

			first := b.run("db", "a", pg(!test.hadFiles))
			b.reportOf(first, &api.TaskReport{State: uint32(api.TaskFailed), Reason: test.end.Encode()})
			restart := b.run("db", "a", pg(test.leftNothing))
			b.reportOf(restart, &api.TaskReport{State: uint32(api.TaskRunning), Ran: int64(time.Minute)})
			b.change(func(k *volumes.Catalog) error {
				k.SettleInits()
				return nil
			})

			b.reach(restart, api.TaskShutdown)
			if test.then != nil {
				b.lists("a", pg(false), &volumepb.Found{Name: "pg.restored-1", Kind: string(volume.Named), Id: "y", Generation: 1})

				var changes []*api.Change
				b.read(func(tx store.ReadTx, k *volumes.Catalog) {
					if err := test.then(tx, k); err != nil {
						t.Error(err)
					}
					changes = k.Changes()
				})
				b.commit(changes...)
			}

			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				if got := k.FailedInits(db); (len(got) > 0) != test.want || test.want && got[0].CrashedTask != first {
					t.Errorf("got %+v, want a mark for task %s: %v", got, first, test.want)
				}
			})
		})
	}
}
