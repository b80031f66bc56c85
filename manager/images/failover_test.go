package images

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/store/storetest"
	"skein/manager/volumes"
)

const hubSize = 10 << 30

func (f *fleet) describe(id, arch, availability string) {
	role := api.RoleWorker
	if id[0] == 'm' {
		role = api.RoleManager
	}
	description, _ := json.Marshal(swarm.NodeDescription{Platform: swarm.Platform{OS: "linux", Architecture: arch}})
	node := &api.NodeRecord{Id: id, Hostname: id, Role: role, Availability: availability, FeatureLevel: api.FeatureLevel, DescriptionJson: description}
	storetest.Commit(f.t, f.store, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
}

// replicated stores a service of one replica. edit may be nil.
func (f *fleet) replicated(name, image string, edit func(*swarm.ServiceSpec)) {
	spec := specOf(image)
	spec.Name = name
	spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(1))}
	if edit != nil {
		edit(spec)
	}
	encoded, _ := json.Marshal(spec)
	storetest.Commit(f.t, f.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: name, Name: name, SpecJson: encoded}}})
}

// offer reports a node's images as failover copies, and the room that it has for more.
func (f *fleet) offer(node string, room int64) *api.SyncImagesReply {
	r := &api.SyncImagesRequest{NodeId: node, Offer: &api.CopyOffer{TakesCopies: true, Room: room}}
	for _, word := range f.has[node] {
		r.Images = append(r.Images, &api.HeldImage{Digest: f.digest(word), Platforms: []string{"linux/amd64"}, Pulled: true, Size: hubSize, FailoverCopy: true})
	}
	reply, err := f.SyncImages(f.t.Context(), r)
	if err != nil {
		f.t.Fatal(err)
	}
	return reply
}

func constrained(constraint string) func(*swarm.ServiceSpec) {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{constraint}}
	}
}

func TestFailoverCopies(t *testing.T) {
	withVolume := func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}}
	}
	job := func(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}} }
	cron := func(s *swarm.ServiceSpec) {
		job(s)
		s.Labels = map[string]string{cronjob.LabelSchedule: "@daily"}
	}

	// w1 has the image. arch, availability and lacks describe w2.
	for _, c := range []struct {
		name               string
		edit               func(*swarm.ServiceSpec)
		arch, availability string
		lacks              int64
		standby, alsoOn    string
		want               string
	}{
		{name: "a worker before a manager", want: "w2"},
		{name: "two nodes have it", alsoOn: "m1"},
		{name: "a copy on a node that does not fit", alsoOn: "m1", edit: constrained("node.role==worker"), want: "w2"},
		{name: "excluded by a constraint", edit: constrained("node.hostname!=w2"), want: "m1"},
		{name: "one node fits", edit: constrained("node.hostname==w1")},
		{name: "drained", availability: "drain", want: "m1"},
		{name: "another architecture", arch: "aarch64", want: "m1"},
		{name: "too little room", lacks: 1, want: "m1"},
		{name: "a node offers no room", lacks: hubSize, want: "m1"},
		{name: "held by a volume", edit: withVolume},
		{name: "a standby", edit: withVolume, standby: "m1", alsoOn: "w2", want: "m1"},
		{name: "a cron job", edit: cron, want: "w2"},
		{name: "a job", edit: job},
		{name: "no replicas", edit: func(s *swarm.ServiceSpec) { *s.Mode.Replicated.Replicas = 0 }},
		{name: "global", edit: func(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}} }},
		{name: "a preview", edit: func(s *swarm.ServiceSpec) { s.Labels = map[string]string{api.StackLabel: "preview"} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := []string{"m1", "w1", "w2"}
			f := newFleet(t, nodes...)
			f.describe("m1", "x86_64", "active")
			f.describe("w1", "x86_64", "active")
			f.describe("w2", cmp.Or(c.arch, "x86_64"), cmp.Or(c.availability, "active"))
			data := volumes.Copy{Name: "data", Kind: volume.Named, Node: "w1", State: volume.Ready, Standby: c.standby, Users: map[string][]uint64{"web": {1}}}
			storetest.Commit(t, f.store, store.Collection[volumes.Copy]("volumes").Put("data/w1", data), previewstate.Records.Put("preview", previewstate.Record{}))
			f.has["w1"] = []string{"hub"}
			f.has[c.alsoOn] = []string{"hub"}
			f.replicated("web", "web:1@"+f.digest("hub"), c.edit)

			room := map[string]int64{"m1": hubSize, "w1": hubSize, "w2": hubSize - c.lacks}
			var takers []string
			for _, node := range slices.Repeat(nodes, 4) {
				f.now = f.now.Add(syncEvery)
				if f.offer(node, room[node]).Copy.GetForFailover() {
					takers = append(takers, node)
					f.has[node] = []string{"hub"}
				}
			}

			if got := strings.Join(takers, " "); got != c.want {
				t.Errorf("copied to %q, want %q", got, c.want)
			}
			if err := f.mayHave(t.Context(), "w2", f.digest("hub")); (err == nil) != (c.want == "w2") {
				t.Errorf("whether w2 may have the image: %v", err)
			}
		})
	}
}

func TestCopyOfAnEarlierRevisionIsSurplus(t *testing.T) {
	f := newFleet(t, "m1")
	f.has["m1"] = []string{"hub1", "hub2"}
	f.replicated("web", "web@"+f.digest("hub1"), nil)
	f.replicated("web", "web@"+f.digest("hub2"), nil)
	if got := f.offer("m1", 0).Surplus; !slices.Equal(got, []string{f.digest("hub1")}) {
		t.Errorf("surplus: %q, want only the first image", got)
	}
}

func TestOwnImagesPreferANodeThatCouldRunThem(t *testing.T) {
	f := newFleet(t, "m1", "m2", "w1")
	f.replicated("web", f.name("m1", "build", "app:latest", "v1"), constrained("node.role==worker"))
	f.settle("v1", "m1 w1")
}

func TestReportsShareFailoverPlans(t *testing.T) {
	nodes := strings.Fields(series("w", 1, 200))
	f := newFleet(t, nodes...)

	plans := map[*failoverPlan]bool{}
	for i, node := range nodes {
		f.replicated(fmt.Sprint("web", i), "web@"+f.digest("hub"), nil)
		f.now = f.now.Add(syncSpacing)
		f.offer(node, hubSize)
		plans[f.keeper.failover] = true
	}
	if len(plans) != plansPerPeriod {
		t.Errorf("%d plans for one report of each node, want %d", len(plans), plansPerPeriod)
	}
}
