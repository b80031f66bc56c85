package volumeservice

import (
	"log/slog"
	"os"
	"testing"

	"github.com/containerd/errdefs"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/stackvolume"
)

func TestVolumesOfAStack(t *testing.T) {
	type pairs = map[string]string
	store, err := volumes.New(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	shop, longer, confined := pairs{api.StackLabel: "shop"}, pairs{api.StackLabel: "shop_eu"}, pairs{stackvolume.Label: "shop"}
	bind := pairs{"type": "none", "o": "bind", "device": t.TempDir()}
	for _, v := range []volumes.Volume{
		{Name: "shop_own", Labels: shop}, {Name: "shop_hand"}, {Name: "shop_eu_old", Labels: longer},
		{Name: "shop_compose", Labels: pairs{"com.docker.compose.project": "shop"}},
		{Name: "shop_bind", Labels: shop, Options: bind}, {Name: "shop_ceph", Labels: shop, Driver: "ceph"},
	} {
		if _, _, err := store.Create(v); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(store.Path("shop_copied"), 0o700); err != nil {
		t.Fatal(err)
	}
	vs := New(Config{Store: store})
	for _, c := range []struct {
		what    string
		mount   record.Volume
		plugin  string // that has a volume of the name
		allowed bool
	}{
		{"the stack's", record.Volume{Name: "shop_own", Labels: confined}, "", true},
		{"made by hand", record.Volume{Name: "shop_hand", Labels: confined}, "", false},
		{"made by hand, for an admin", record.Volume{Name: "shop_hand", Labels: shop}, "", true},
		{"copied by hand", record.Volume{Name: "shop_copied", Labels: confined}, "", false},
		{"of a removed stack", record.Volume{Name: "shop_eu_old", Labels: confined}, "", false},
		{"of a compose project", record.Volume{Name: "shop_compose", Labels: confined}, "", false},
		{"a host path", record.Volume{Name: "shop_bind", Labels: confined}, "", false},
		{"a host path, asked for by size", record.Volume{Name: "shop_bind", Labels: confined, Options: pairs{"size": "1g"}}, "", false},
		{"a host path, asked for", record.Volume{Name: "shop_bind", Labels: confined, Options: bind}, "", true},
		{"a plugin's", record.Volume{Name: "shop_ceph", Labels: confined}, "ceph", false},
		{"a plugin's, new to the node", record.Volume{Name: "shop_far", Labels: confined}, "ceph", false},
		{"a plugin's, asked for", record.Volume{Name: "shop_ceph", Labels: confined, Driver: "ceph"}, "ceph", true},
		{"new", record.Volume{Name: "shop_eu_data", Labels: confined}, "", true},
		{"that one again", record.Volume{Name: "shop_eu_data", Labels: confined}, "", true},
		{"that one for a later stack", record.Volume{Name: "shop_eu_data", Labels: longer}, "", false},
		{"that one as external", record.Volume{Name: "shop_eu_data"}, "", true},
	} {
		want, err := vs.admit(c.mount, volumes.Volume{Name: c.mount.Name, Labels: c.mount.Labels, Options: c.mount.Options, Driver: c.plugin})
		if err == nil {
			_, _, err = store.Create(want)
		}
		if c.allowed && err != nil || !c.allowed && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s: %v, want allowed: %v", c.what, err, c.allowed)
		}
	}
}
