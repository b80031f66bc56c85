package previews

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

// putVolume records a volume on the node "n", on which the service "report" has once started.
func putVolume(name, stack string) *api.Change {
	const copies store.Collection[volumes.Copy] = "volumes"
	return copies.Put(name+"/n", volumes.Copy{Name: name, Kind: volume.Named, Stack: stack, Node: "n", Users: map[string][]uint64{"report": {1}}})
}

func putReportService(mounted string) *api.Change {
	container := &swarm.ContainerSpec{Image: "app", Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: mounted, Target: "/data"}}}
	spec, _ := json.Marshal(swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "report"}, TaskTemplate: swarm.TaskSpec{ContainerSpec: container}})
	return &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "report", Name: "report", SpecJson: spec}}}
}

func putImage(name string) *api.Change {
	return &api.Change{Kind: &api.Change_PutImageName{PutImageName: &api.ImageNameRecord{Name: name, Digest: digest.FromString(name).String()}}}
}

func TestWhatGoesWithAPreview(t *testing.T) {
	tests := []struct {
		name    string
		cluster []*api.Change
		want    []object
	}{
		{
			name:    "its volume",
			cluster: []*api.Change{putVolume("shop--pr_data", "shop--pr")},
			want:    []object{{kind: preview.Volume, name: "shop--pr_data", node: "n"}},
		},
		{
			name:    "its volume waits while another service mounts it",
			cluster: []*api.Change{putVolume("shop--pr_data", "shop--pr"), putReportService("shop--pr_data")},
			want:    []object{{kind: preview.Volume, name: "shop--pr_data", node: "n", keptFor: "report"}},
		},
		{
			name:    "its image",
			cluster: []*api.Change{putImage("docker.io/library/shop--pr_web:latest")},
			want:    []object{{kind: kindImage, name: "docker.io/library/shop--pr_web:latest"}},
		},
		{name: "a volume with only its label", cluster: []*api.Change{putVolume("shared", "shop--pr")}},
		{name: "a volume with only its name", cluster: []*api.Change{putVolume("shop--pr_data", "shop")}},
		{name: "the image of another preview", cluster: []*api.Change{putImage("docker.io/library/shop--pr2_web:latest")}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			storetest.Commit(t, s, test.cluster...)

			var got []object
			s.View(func(tx store.ReadTx) { got = objectsOf(tx, "shop--pr") })

			if !slices.Equal(got, test.want) {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestARecordGoesOnlyAtTheEndOfARemoval(t *testing.T) {
	tests := []struct {
		name       string
		removing   bool
		hasVolume  bool
		wantLeft   int // objects to remove
		wantRecord bool
	}{
		{name: "nothing is left", removing: true},
		{name: "a volume is left", removing: true, hasVolume: true, wantLeft: 1, wantRecord: true},
		{name: "a preview in use", hasVolume: true, wantRecord: true},
		{name: "an empty preview", wantRecord: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			storetest.Commit(t, s, records.Put("shop--pr", previewstate.Record{Removing: test.removing}))
			if test.hasVolume {
				storetest.Commit(t, s, putVolume("shop--pr_data", "shop--pr"))
			}

			var left []object
			_, err := s.Update(t.Context(), func(tx store.WriteTx) error {
				left = closeRecord(tx, "shop--pr")
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}

			var hasRecord bool
			s.View(func(tx store.ReadTx) { hasRecord = records.Get(tx, "shop--pr").Version != 0 })
			if len(left) != test.wantLeft || hasRecord != test.wantRecord {
				t.Errorf("to remove: %+v, record: %v; want %d objects, record: %v", left, hasRecord, test.wantLeft, test.wantRecord)
			}
		})
	}
}
