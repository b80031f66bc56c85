package placement

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/store"
)

// TestOlderNodes: a task that an older agent would refuse or carry out wrongly goes to a newer node, or waits until there is one.
func TestOlderNodes(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	image := func(name string) swarm.ServiceSpec {
		return swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: name}}}
	}
	log := func(size string) swarm.ServiceSpec {
		s := image("nginx:1")
		s.TaskTemplate.LogDriver = &swarm.Driver{Name: "json-file", Options: map[string]string{"max-size": size}}
		return s
	}
	flags, mounts := image("nginx:1"), image("nginx:1")
	flags.TaskTemplate.ContainerSpec.Labels = map[string]string{"skein.run": "--privileged"}
	mounts.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeImage, Source: "tools", Target: "/t"}}
	text := image("nginx:1")
	text.TaskTemplate.ContainerSpec.Env = []string{"A=x{{y"}
	checked := image("nginx:1")
	checked.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, VolumeOptions: &mount.VolumeOptions{Labels: map[string]string{"skein.volume.stack": "shop"}}}}
	const waits = "no suitable node (needs a newer Skein on 1 node: upgrade it)"
	const endless = `{"TaskDefaults":{"LogDriver":{"Name":"local","Options":{"max-size":"-1"}}}}`
	for _, c := range []struct {
		what    string
		spec    swarm.ServiceSpec
		want    string // while there is only an older node
		cluster string
	}{
		{"of a registry", image("nginx:1"), "old", "{}"},
		{"of a registry, by digest", image("nginx:1@" + digest), "old", "{}"},
		{"named here, and asked of its registry", image("web:1"), "old", "{}"},
		{"of this cluster", image("web:1@" + digest), waits, "{}"},
		{"pushed with a registry's name", image("reg.example/web:1@" + digest), "old", "{}"},
		{"options of docker run", flags, waits, "{}"},
		{"volume that the node must check", checked, waits, "{}"},
		{"braces as text", text, waits, "{}"},
		{"mounted image", mounts, waits, "{}"},
		{"collector by default", image("nginx:1"), waits, `{"TaskDefaults":{"LogDriver":{"Name":"syslog"}}}`},
		{"bounded log", log("10m"), "old", "{}"},
		{"unbounded log", log("-1"), waits, "{}"},
		{"unbounded log by default", image("nginx:1"), waits, endless},
		{"bounded log, other default", log("10m"), "old", endless},
	} {
		w := newWorld(t)
		node := func(id string, level uint32) {
			w.do(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: level,
				Status: &api.NodeStatus{State: "ready"}}}})
		}
		for _, name := range []string{"docker.io/library/web:1", "reg.example/web:1"} {
			w.do(&api.Change{Kind: &api.Change_PutImageName{PutImageName: &api.ImageNameRecord{Name: name, Digest: digest, ByManager: true, How: "build"}}})
		}
		node("old", 4)
		w.settle()
		var cluster *api.ClusterRecord
		w.st.View(func(tx store.ReadTx) { cluster = proto.Clone(tx.Cluster()).(*api.ClusterRecord) })
		cluster.SpecJson = []byte(c.cluster)
		w.do(&api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
		w.service("s", c.spec)
		w.tasks("s", 1)
		w.settle()
		if got := w.show("s"); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
		if c.what == "braces as text" {
			node("old", api.LevelGates-1)
			w.settle()
			w.want("s", waits)
		}
		if c.want == waits {
			node("old", api.FeatureLevel) // upgraded
			w.settle()
			w.want("s", "old")
		}
	}
}
