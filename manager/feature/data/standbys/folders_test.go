package standbys

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

const uploads = "/srv/shop/uploads"

// newClusterWithBind has the volume data and the bind uploads on a.
func newClusterWithBind(t *testing.T) *cluster {
	c := newCluster(t, "data")
	c.runTask(1, "a", "data")
	container := c.spec.TaskTemplate.ContainerSpec
	container.Mounts = append(container.Mounts, mount.Mount{Type: mount.TypeBind, Source: uploads, Target: "/up"})
	c.putService()
	c.putUploads("a", 1)
	return c
}

func (c *cluster) putUploads(node string, generation uint64) {
	c.disks[node] = append(c.disks[node], &volumepb.Found{Name: uploads, Kind: string(volume.Bind), Id: node, Generation: generation})
	c.decide(func(k *volumes.Catalog) error {
		k.Report(&volumepb.ReportRequest{NodeId: node, Found: c.disks[node]})
		return nil
	})
}

func TestPlanOfAFolderMove(t *testing.T) {
	const both = "data " + uploads
	for _, test := range []struct {
		name, named string
		isOutside   bool
		prepare     func(*cluster)
		want        string // "" if it is refused
	}{
		{name: "by the folder", named: uploads, want: both},
		{name: "by the volume", named: "data", want: both},
		{name: "back to a spare", named: uploads, prepare: func(c *cluster) { c.putUploads("b", 0) }, want: both},
		{name: "onto other files", named: uploads, prepare: func(c *cluster) { c.putUploads("b", 1) }},
		{name: "outside the project", named: uploads, isOutside: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClusterWithBind(t)
			if !test.isOutside {
				c.commit(volumes.RecordFolder("shop", uploads))
			}
			if test.prepare != nil {
				test.prepare(c)
			}
			c.must(c.store.View(func(tx store.ReadTx) {
				var got string
				m, err := indexSlots(tx).setToMove(test.named).planFolderMove(test.named, "b", c.now)
				if err == nil {
					got = strings.Join(m.source.names(), " ")
				}
				if got != test.want {
					t.Errorf("moves %q (%v), want %q", got, err, test.want)
				}
			}))
		})
	}
}

func TestBrokenOffMoveReleasesAFolder(t *testing.T) {
	c := newClusterWithBind(t)
	c.change(uploads, func(set *volumeSet, source primary) {
		set.records[uploads].Move = "broken off"
		set.catalog.Vacate(source[0], set.tx.Node("b"))
	})
	c.change(uploads, func(set *volumeSet, _ primary) { set.tidy(c.now) })
	c.change(uploads, func(set *volumeSet, source primary) {
		if source[0].Leaving != "" || set.tx.Document(records.ID(uploads)) != nil {
			t.Errorf("the move has left its marks: %+v, %+v", source[0], set.records[uploads])
		}
	})
}
