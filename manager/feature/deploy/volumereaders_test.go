package deploy

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// reportUploads has nodes report a copy of their own of the volume "uploads".
func (c *cluster) reportUploads(nodes ...string) {
	for _, node := range nodes {
		found := &volumepb.Found{Name: "uploads", Kind: string(volume.Named), Id: "of-" + node, Generation: 1}
		var changes []*api.Change
		c.store.View(func(tx store.ReadTx) {
			for _, t := range tx.TasksByService(tx.ServiceByName("cms_web").Id) {
				found.Tasks = append(found.Tasks, t.ID)
			}
			catalog := volumes.Open(tx, nil)
			catalog.Report(&volumepb.ReportRequest{NodeId: node, Found: []*volumepb.Found{found}})
			changes = catalog.Changes()
		})
		storetest.Commit(c, c.store, changes...)
	}
}

// addUserOfUploads creates a service of another stack on n2.
func (c *cluster) addUserOfUploads(mounted string) {
	other := app("other", "v1", mounts(mounted), on("n2"))
	other.Spec.Name = "cms_web"
	other.Spec.Labels[api.StackLabel] = "cms"
	c.send(other)
	synctest.Wait()
}

func TestReadersOfExternalVolumes(t *testing.T) {
	reads := mounts("uploads:ro")
	reader := func(options ...option) project.Service {
		return app("a", "v1", append([]option{replicas(4)}, options...)...)
	}
	declared := func(s *project.Service) {
		s.Spec.TaskTemplate.ContainerSpec.Mounts[0].VolumeOptions = &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: "shop"}}
	}
	one := []string{"n2"}

	for _, c := range []struct {
		name    string
		before  []project.Service // deployed before the volume had a copy
		reader  project.Service
		copies  []string
		onlyRO  bool // the other stack does not write either
		follows bool
		refused bool // because tasks would get an empty volume
	}{
		{name: "a new service", reader: reader(reads), copies: one, follows: true},
		{name: "a new mount", before: []project.Service{reader(mounts())}, reader: reader(reads), copies: one, follows: true},
		{name: "constraints that allow the node", reader: reader(reads, placed(`"Constraints":["node.hostname!=n0"]`)), copies: one, follows: true},
		{name: "an existing reader", before: []project.Service{reader(reads)}, reader: reader(reads), copies: one},
		{name: "NFS has no copy", reader: reader(reads)},
		{name: "NFS beside it", reader: reader(reads, mounts("nfs:ro")), copies: one, refused: true},
		{name: "two copies", reader: reader(reads), copies: []string{"n1", "n2"}},
		{name: "no writer", reader: reader(reads), copies: one, onlyRO: true},
		{name: "only its own stack has written", before: []project.Service{app("writer", "v1", mounts("uploads"), on("n2"))},
			reader: reader(reads), copies: one, onlyRO: true},
		{name: "not external", reader: reader(reads, declared), copies: one},
		{name: "a template beside it", reader: reader(reads, mounts("v{{.Task.Slot}}:ro")), copies: one, refused: true},
		{name: "global", reader: app("a", "v1", reads, with(`"Mode":{"Global":{}}`)), copies: one, refused: true},
		{name: "spread", reader: reader(reads, placed(`"MaxReplicas":1`)), copies: one, refused: true},
		{name: "constraints that exclude the node", reader: reader(reads, on("n1")), copies: one, refused: true},
		{name: "spread over only that node", reader: reader(reads, on("n2"), placed(`"Preferences":[{"Spread":{"SpreadDescriptor":"node.labels.zone"}}]`)), copies: one},
		{name: "a copy on each node is wanted", reader: reader(reads, with(`"Labels":{"skein.volume.home":"on"}`)), copies: one},
	} {
		t.Run(c.name, func(t *testing.T) {
			inCluster(t, func(cluster *cluster) {
				if c.onlyRO {
					cluster.addUserOfUploads("uploads:ro")
				} else {
					cluster.addUserOfUploads("uploads")
				}
				if c.before != nil {
					cluster.deploy(shop(c.before...), project.Succeeded)
				}
				cluster.reportUploads(c.copies...)

				if refused := atStake(cluster.plan(shop(c.reader))) == "uploads"; refused != c.refused {
					t.Errorf("refused: %v", refused)
				}

				cluster.deployAllowing(shop(c.reader), project.Succeeded, "uploads")
				cluster.is(shop(c.reader))
				if grouped := cluster.service("a").Spec.Labels[store.LabelVolumeGroup] != ""; grouped != c.follows {
					t.Errorf("in a group: %v, want %v", grouped, c.follows)
				}
				if c.follows && !slices.Equal(cluster.nodes(), one) {
					t.Errorf("nodes %v, want %v", cluster.nodes(), one)
				}
			})
		})
	}
}

func TestAReaderKeepsItsGroup(t *testing.T) {
	inCluster(t, func(c *cluster) {
		reads := mounts("uploads:ro")
		c.addUserOfUploads("uploads")
		c.reportUploads("n2")
		c.deploy(shop(app("a", "v1", reads)), project.Succeeded)

		c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: "cms_web"}))
		c.is(shop(app("a", "v1", reads)))

		scaled := shop(app("a", "v1", reads, replicas(4)))
		c.deploy(scaled, project.Succeeded)
		if !slices.Equal(c.nodes(), []string{"n2"}) {
			t.Errorf("nodes %v, want n2", c.nodes())
		}
	})
}
