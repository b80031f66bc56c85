package volumes

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/volume"
)

func TestWhichCopiesGoWithAStack(t *testing.T) {
	on := func(node string, users ...string) volume.Copy { return volume.Copy{NodeID: node, Users: users} }
	for name, c := range map[string]struct {
		kind    volume.Kind
		copies  []volume.Copy
		deletes bool
		want    []string // the nodes of the requests
	}{
		"without --volumes":            {volume.Named, []volume.Copy{on("a", "shop_db")}, false, nil},
		"its own volume":               {volume.Named, []volume.Copy{on("a", "shop_db")}, true, []string{"a"}},
		"a copy that nothing uses":     {volume.Named, []volume.Copy{on("a", "shop_db"), on("b")}, true, []string{"a", "b"}},
		"another stack uses it too":    {volume.Named, []volume.Copy{on("a", "shop_db", "blog_db")}, true, nil},
		"another stack uses one copy":  {volume.Named, []volume.Copy{on("a", "shop_db"), on("b", "blog_db")}, true, []string{"a"}},
		"a bind":                       {volume.Bind, []volume.Copy{on("a", "shop_db")}, true, nil},
		"a cluster volume goes as one": {volume.Cluster, []volume.Copy{on("a", "shop_db"), on("b", "shop_db")}, true, []string{""}},
	} {
		manager := daemontest.Client(t, func(*http.Request) (any, error) {
			return []volume.Volume{{Name: "data", Kind: c.kind, Copies: c.copies}}, nil
		})
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(io.Discard)
		requests, err := announceStackVolumes(manager, cmd, "shop", []string{"shop_db"}, c.deletes)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var nodes []string
		for _, r := range requests {
			nodes = append(nodes, r.Node)
			if r.Force {
				t.Errorf("%s: the deletion on node %q is forced", name, r.Node)
			}
		}
		if !slices.Equal(nodes, c.want) {
			t.Errorf("%s: deletes on %q, want %q", name, nodes, c.want)
		}
	}
}

func TestWhichSparesARemovalNames(t *testing.T) {
	for spare, named := range map[string]bool{
		"shop_pg.before-20260101-000000": true, "shop_pg.standby-20260101-000000": true, "blog_pg.before-20260101-000000": false, "shop_pg2": false,
	} {
		manager := daemontest.Client(t, func(r *http.Request) (any, error) {
			all := []volume.Volume{{Name: "shop_pg", Copies: []volume.Copy{{NodeID: "a"}}}, {Name: spare, Copies: []volume.Copy{{NodeID: "a"}}}}
			if r.URL.Query().Has("stack") {
				return all[:1], nil
			}
			return all, nil
		})
		var said strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(&said)
		deleted, err := announceStackVolumes(manager, cmd, "shop", nil, true)
		if err != nil || len(deleted) != 1 || strings.Contains(said.String(), spare) != named {
			t.Errorf("%s: deletes %v, says %q, error %v", spare, deleted, said.String(), err)
		}
	}
}
