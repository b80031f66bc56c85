package volumes_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// withAnonymousVolume returns a cluster in which db has run on node a, with the volume data and an anonymous one.
func withAnonymousVolume(t *testing.T, anonymous string) *cluster {
	c := emptyCluster(t)
	c.play("has a; has b")
	db := spec("db", 1, mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data"})
	db.Labels = map[string]string{project.LabelReader: project.ReaderCompose}
	text, _ := json.Marshal(db) // it has no odd types
	c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", Name: "db", SpecJson: text}}})
	task := c.place(1, "a")
	both := append(found("x", "1"), &volumepb.Found{Name: anonymous, Kind: string(volume.Unnamed), Id: "y", Generation: 1})
	c.change(func(k *volumes.Catalog) error {
		k.Claim(&volumepb.ClaimRequest{NodeId: "a", TaskId: task, Start: true, Found: both})
		return nil
	})
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: "a", State: uint32(api.TaskFailed)}}})
	return c
}

func TestMoveKeepsAnonymousVolumesWithTheirReplica(t *testing.T) {
	anonymous := volume.UnnamedName("db", 1, "/data/pg")
	for name, test := range map[string]struct {
		script        string
		volumes       []string
		left, refusal string
	}{
		"both are named":         {volumes: []string{"data", anonymous}},
		"only the named one":     {volumes: []string{"data"}, left: anonymous, refusal: "name " + anonymous},
		"only the anonymous one": {volumes: []string{anonymous}, refusal: "would stay with volume data"},
		"the stack is removed":   {script: "service-rm db", volumes: []string{"data"}, left: anonymous, refusal: "name " + anonymous},
		"it has vanished":        {script: "has a x 1", volumes: []string{"data"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := withAnonymousVolume(t, anonymous)
			if test.script != "" {
				c.play(test.script)
			}
			c.store.View(func(tx store.ReadTx) {
				k, move := volumes.Open(tx, nil), &api.VolumeMove{Volumes: test.volumes, FromNode: "a", ToNode: "b"}
				if left := strings.Join(k.AnonymousLeftBehind(move), " "); left != test.left {
					t.Errorf("left behind: %q, want %q", left, test.left)
				}
				err := k.Move(move)
				if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
					t.Fatalf("got %v, want %q", err, test.refusal)
				}
				for _, name := range test.volumes {
					if data := k.Data(name); err == nil && (len(data) != 1 || data[0].Node != "b" || len(data[0].Users) == 0) {
						t.Errorf("volume %s is not in use on b alone", name)
					}
				}
			})
		})
	}
}
