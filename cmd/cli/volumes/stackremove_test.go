package volumes

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/volume"
)

// removalOfShop returns the removal of a stack with the service shop_db, whose managers list volumes as told.
func removalOfShop(t *testing.T, deletesData bool, volumes func(*http.Request) []volume.Volume) *stackRemoval {
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	manager := daemontest.Client(t, func(r *http.Request) (any, error) { return volumes(r), nil })

	var db swarm.Service
	db.Spec.Name = "shop_db"
	return &stackRemoval{Client: manager, cmd: cmd, stack: "shop", deletesData: deletesData, services: []swarm.Service{db}}
}

func TestWhichCopiesGoWithAStack(t *testing.T) {
	on := func(node string, users ...string) volume.Copy { return volume.Copy{NodeID: node, Users: users} }
	for _, test := range []struct {
		name     string
		kind     volume.Kind
		copies   []volume.Copy
		external bool
		keeps    bool     // without --volumes
		want     []string // the nodes of the requests
	}{
		{name: "without --volumes", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db")}, keeps: true},
		{name: "its own volume", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db")}, want: []string{"a"}},
		{name: "a copy that nothing uses", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db"), on("b")}, want: []string{"a", "b"}},
		{name: "an external volume", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db"), on("b")}, external: true},
		{name: "another stack uses it too", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db", "blog_db")}},
		{name: "another stack uses one copy", kind: volume.Named, copies: []volume.Copy{on("a", "shop_db"), on("b", "blog_db")}, want: []string{"a"}},
		{name: "a bind", kind: volume.Bind, copies: []volume.Copy{on("a", "shop_db")}},
		{name: "a cluster volume goes as one", kind: volume.Cluster, copies: []volume.Copy{on("a", "shop_db"), on("b", "shop_db")}, want: []string{""}},
	} {
		t.Run(test.name, func(t *testing.T) {
			removal := removalOfShop(t, !test.keeps, func(*http.Request) []volume.Volume {
				return []volume.Volume{{Name: "data", Kind: test.kind, Copies: test.copies, External: test.external}}
			})
			if err := removal.findVolumes(true); err != nil {
				t.Fatal(err)
			}

			var nodes []string
			for _, r := range removal.volumesToDelete {
				nodes = append(nodes, r.Node)
				if r.Force {
					t.Errorf("the deletion on node %q is forced", r.Node)
				}
			}
			if !slices.Equal(nodes, test.want) {
				t.Errorf("deletes on %q, want %q", nodes, test.want)
			}
		})
	}
}

func TestWhichSparesARemovalNames(t *testing.T) {
	for spare, named := range map[string]bool{
		"shop_pg.before-20260101-000000": true, "shop_pg.standby-20260101-000000": true, "blog_pg.before-20260101-000000": false, "shop_pg2": false,
	} {
		removal := removalOfShop(t, true, func(r *http.Request) []volume.Volume {
			all := []volume.Volume{{Name: "shop_pg", Copies: []volume.Copy{{NodeID: "a"}}}, {Name: spare, Copies: []volume.Copy{{NodeID: "a"}}}}
			if r.URL.Query().Has("stack") {
				return all[:1]
			}
			return all
		})

		err := removal.findVolumes(true)
		said := fmt.Sprint(removal.fates)
		if err != nil || len(removal.volumesToDelete) != 1 || strings.Contains(said, spare) != named {
			t.Errorf("%s: deletes %v, says %q, error %v", spare, removal.volumesToDelete, said, err)
		}
	}
}

func TestAVolumeOfARemovedStackStaysAndNamesIt(t *testing.T) {
	removal := removalOfShop(t, true, func(*http.Request) []volume.Volume {
		return []volume.Volume{{Name: "shop_pg", Kind: volume.Named, Copies: []volume.Copy{{NodeID: "a"}}, HeldBy: []string{"store"}}}
	})

	err := removal.findVolumes(true)
	said := fmt.Sprint(removal.fates)
	if err != nil || len(removal.volumesToDelete) > 0 || !strings.Contains(said, "the last revision of stack store mounts it") {
		t.Errorf("deletes %v, says %q, error %v", removal.volumesToDelete, said, err)
	}
}
