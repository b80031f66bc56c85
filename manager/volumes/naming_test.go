package volumes_test

import (
	"maps"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// In each row a task leaves an unwritten anonymous volume on a node that is down, and starts on a named one on node b.
func TestARollbackAfterANamingWithoutRenaming(t *testing.T) {
	for name, test := range map[string]struct {
		target   string
		hadData  bool
		isNaming bool
	}{
		"a new volume at its path":     {target: "/data", isNaming: true},
		"a new volume at another path": {target: "/other"},
		"a volume that had data":       {target: "/data", hadData: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			b.put(blogService("db"))
			anonymous := anonymousAt(test.target)
			anonymous.Unwritten = true
			b.reach(b.run("db", "a", anonymous), api.TaskFailed)
			b.play("down a")

			b.beginDeploy(blogService("db", namedData))
			b.put(blogService("db", namedData))
			named := found("y", "1")[0]
			named.Empty = !test.hadData
			b.reach(b.run("db", "b", named), api.TaskFailed)

			b.put(blogService("db"))
			b.claim(b.assign("db", "b"), &volumepb.Found{Name: anonymous.Name, Absent: true})
			orders := b.lists("b", named).Switches
			if isRenamed := len(orders) == 1 && orders[0].Spare == named.Name; isRenamed != test.isNaming {
				t.Errorf("the node is told %v; want the named volume renamed: %v", orders, test.isNaming)
			}
		})
	}
}

func TestWhichDataReturnsToAnAnonymousVolume(t *testing.T) {
	for _, test := range []struct {
		name         string
		wasAnonymous bool
	}{
		{name: "it has got its name later", wasAnonymous: true},
		{name: "it always had a name"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			named := blogService("db", namedData)
			if test.wasAnonymous {
				b.put(blogService("db"))
				anonymous := anonymousAt("/data")
				task := b.run("db", "a", anonymous)
				b.put(named)
				task, renamed, _ := b.rename(task, anonymous, "data", volume.Named)
				b.claim(task, renamed)
			} else {
				b.put(named)
				b.run("db", "a", found("y", "1")[0])
			}

			var written []volumes.Written
			b.read(func(tx store.ReadTx, k *volumes.Catalog) { written = k.WrittenBy(tx.ServiceByName(named.Name).Spec) })
			if len(written) != 1 {
				t.Fatalf("written: %v", written)
			}

			b.put(blogService("db"))
			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				if got := k.ReturnsToAnonymous(written[0], tx.ServiceByName(named.Name)); got != test.wasAnonymous {
					t.Errorf("got %v", got)
				}
			})
		})
	}
}

func TestUndoFollowsANaming(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db"))
	anonymous := anonymousAt("/data")
	task := b.run("db", "a", anonymous)
	b.put(blogService("db", namedData))
	task, named, _ := b.rename(task, anonymous, "data", volume.Named)
	wal := anonymousAt("/wal")
	b.claim(task, named, wal)

	dataSpare := volume.AsideName(anonymous.Name, b.now, 1)
	walSpare := volume.AsideName(wal.Name, b.now, 1)
	disk := []*volumepb.Found{named, wal}
	for _, spare := range []string{dataSpare, walSpare} {
		disk = append(disk, &volumepb.Found{Name: spare, Kind: string(volume.Named), Id: spare, Generation: 1})
	}
	b.lists("a", disk...)

	both := map[string]string{named.Name: dataSpare, wal.Name: walSpare}
	for name, test := range map[string]struct {
		volume, spare string
		want          map[string]string // spares by volume; nil: a refusal
	}{
		"by the other volume": {wal.Name, walSpare, both},
		"by the present name": {named.Name, dataSpare, both},
		"by the former name":  {anonymous.Name, dataSpare, nil},
	} {
		b.read(func(_ store.ReadTx, k *volumes.Catalog) {
			requests, err := k.WithCompanions(volume.Request{Name: test.volume, Spare: test.spare})
			got := map[string]string{}
			for _, r := range requests {
				got[r.Name] = r.Spare
			}
			if !maps.Equal(got, test.want) || (err != nil) != (test.want == nil) {
				t.Errorf("%s: got %v and %v, want %v", name, got, err, test.want)
			}
		})
	}
}

// In each row the state is from the moment before the node renamed the volume. Generation 2 is that of the naming.
func TestARollbackAfterARecoveryWithinANaming(t *testing.T) {
	for name, test := range map[string]struct{ reports, goesTo string }{
		"renamed":                       {"has a x 2; has b", "a"},
		"renamed and restored":          {"has a x 3; has b", "a"},
		"renamed and moved":             {"has a; has b x 3", "b"},
		"moved, and seen there earlier": {"has b x 3; has a", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			b.put(blogService("db"))
			b.reach(b.run("db", "a", anonymousAt("/data")), api.TaskFailed)
			b.beginDeploy(blogService("db", namedData))
			b.put(blogService("db", namedData))
			b.claim(b.assign("db", "a"), &volumepb.Found{Name: "data", Absent: true})
			b.play("recover; " + test.reports)
			b.put(blogService("db"))
			b.wantNext("db", test.goesTo)
		})
	}
}

func TestARestoreThatRacesANaming(t *testing.T) {
	anonymous := anonymousAt("/data").Name

	for _, test := range []struct {
		name, volume string
		refused      bool
	}{
		{name: "under the former name", volume: anonymous, refused: true},
		{name: "under the present name", volume: "data"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			b.put(blogService("db"))
			task := b.run("db", "a", anonymousAt("/data"))
			b.put(blogService("db", namedData))
			_, named, _ := b.rename(task, anonymousAt("/data"), "data", volume.Named)

			spare := volume.RestoredName(test.volume, b.now, 1)
			b.lists("a", named, &volumepb.Found{Name: spare, Kind: string(volume.Named), Id: spare, Generation: 1})

			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				_, err := k.Adopt(volume.Request{Name: test.volume, Spare: spare, Node: "a", Force: true}, b.now)
				if test.refused && !errdefs.IsConflict(err) || !test.refused && err != nil {
					t.Errorf("got %v, want a refusal: %v", err, test.refused)
				}
			})
		})
	}
}

func TestARestoreElsewhereWaitsForADecidedRenaming(t *testing.T) {
	anonymous := anonymousAt("/data")

	for _, test := range []struct {
		name       string
		nodeIsDown bool
		refused    bool
	}{
		{name: "the node is about to rename the copy", refused: true},
		{name: "that node is down", nodeIsDown: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			b.put(blogService("db"))
			b.run("db", "a", anonymous)
			b.put(blogService("db", namedData))
			b.claim(b.assign("db", "a"), &volumepb.Found{Name: "data", Absent: true})
			if test.nodeIsDown {
				b.play("down a")
			}

			spare := volume.RestoredName(anonymous.Name, b.now, 1)
			b.lists("b", &volumepb.Found{Name: spare, Kind: string(volume.Named), Id: spare, Generation: 1})

			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				_, err := k.Adopt(volume.Request{Name: anonymous.Name, Spare: spare, Node: "b", Force: true}, b.now)
				if test.refused && !errdefs.IsConflict(err) || !test.refused && err != nil {
					t.Errorf("got %v, want a refusal: %v", err, test.refused)
				}
			})
		})
	}
}
