package images

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
)

// fleet is a leader and nodes that do what it says. Images are called by words; nodes whose names begin with m are managers.
type fleet struct {
	*Server
	t     *testing.T
	store *store.Store
	now   time.Time
	has   map[string][]string // images by node that is up
	words map[string]string   // by digest
	full  string              // a node that takes no copies
	tight string              // a node that takes copies, but has no room to spare

	stackVersions []*swarm.ServiceSpec // of every stack
}

func newFleet(t *testing.T, nodes ...string) *fleet {
	f := &fleet{t: t, store: storetest.NewCluster(t, nil), now: time.Now(), has: map[string][]string{}, words: map[string]string{}}
	f.Server = New(Config{Store: f.store, Logger: slog.New(slog.DiscardHandler),
		Linearize: func(context.Context) error { return nil }, Now: func() time.Time { return f.now },
		StackVersions: func(store.ReadTx, string) []*swarm.ServiceSpec { return f.stackVersions }})
	for _, n := range nodes {
		f.node(n, "ready")
	}
	return f
}

func (f *fleet) node(id, state string) {
	role := api.RoleWorker
	if id[0] == 'm' {
		role = api.RoleManager
	}
	storetest.Commit(f.t, f.store,
		&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Hostname: id, Role: role, Availability: "active", FeatureLevel: api.FeatureLevel}}},
		&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: state}}})
	delete(f.has, id)
	if state == "ready" {
		f.has[id] = nil
	}
}

func (f *fleet) digest(word string) string {
	d := digest.FromString(word).String()
	f.words[d] = word
	return d
}

// name makes an image on a node, and returns how a spec names it.
func (f *fleet) name(node, how, name, word string) string {
	f.t.Helper()
	f.now = f.now.Add(time.Second)
	_, err := f.SetImageName(f.t.Context(), &api.SetImageNameRequest{NodeId: node, Name: &api.ImageNameRecord{Name: name, Digest: f.digest(word), How: how}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.has[node] = append(f.has[node], word)
	return name + "@" + f.digest(word)
}

func specOf(image string) *swarm.ServiceSpec {
	return &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}}
}

func (f *fleet) service(name, image string) {
	b, _ := json.Marshal(specOf(image))
	storetest.Commit(f.t, f.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: name, Name: name, SpecJson: b}}})
}

// sync reports a node's images. Those whose word begins with "hub" are from a registry.
func (f *fleet) sync(node string, leaving ...string) *api.SyncImagesReply {
	f.t.Helper()
	offer := &api.CopyOffer{TakesCopies: node != f.full}
	if node != f.tight {
		offer.Room = 1 << 30
	}
	return f.report(node, offer, leaving...)
}

// report has no offer if the node is about to remove images.
func (f *fleet) report(node string, offer *api.CopyOffer, leaving ...string) *api.SyncImagesReply {
	f.t.Helper()
	r := &api.SyncImagesRequest{NodeId: node, Offer: offer}
	for _, word := range f.has[node] {
		r.Images = append(r.Images, &api.HeldImage{Digest: f.digest(word), Platforms: []string{"linux/amd64"}, Pulled: strings.HasPrefix(word, "hub"), Leaving: slices.Contains(leaving, word)})
	}
	reply, err := f.SyncImages(f.t.Context(), r)
	if err != nil {
		f.t.Fatal(err)
	}
	return reply
}

// settle has the nodes fetch what they are told to, and checks who has an image then.
func (f *fleet) settle(word, want string) {
	f.t.Helper()
	nodes := slices.Sorted(maps.Keys(f.has))
	for range 4 {
		for _, n := range nodes {
			c := f.sync(n).Copy
			if c == nil {
				continue
			}
			if err := f.mayHave(f.t.Context(), n, c.Digest); err != nil {
				f.t.Errorf("%s is to copy %s: %v", n, f.words[c.Digest], err)
			}
			f.has[n] = append(f.has[n], f.words[c.Digest])
		}
	}
	got := strings.Join(slices.DeleteFunc(nodes, func(n string) bool { return !slices.Contains(f.has[n], word) }), " ")
	if got != want {
		f.t.Errorf("%s is on %q, want %q", word, got, want)
	}
}

// expect checks what a node is told: "+" marks a needed image, "-" an old one, and "~" an old one that has a name.
func (f *fleet) expect(when, node, want string) {
	f.t.Helper()
	reply := f.sync(node)
	var got []string
	for _, n := range reply.Needed {
		got = append(got, "+"+f.words[n.Digest])
	}
	for _, o := range reply.Old {
		got = append(got, map[bool]string{false: "-", true: "~"}[o.Named]+f.words[o.Digest])
	}
	if !slices.Equal(got, strings.Fields(want)) {
		f.t.Errorf("%s: %s is told %q, want %q", when, node, got, want)
	}
}

func series(prefix string, from, to int) (s string) {
	for i := from; i <= to; i++ {
		s += fmt.Sprint(prefix, i, " ")
	}
	return s
}

func TestTwoCopies(t *testing.T) {
	f := newFleet(t, "m1")
	image := f.name("m1", "build", "app:latest", "v1")
	f.name("m1", "build", "unused:latest", "unused")
	f.has["m1"] = append(f.has["m1"], "hub", "older-than-the-cluster")
	f.service("web", image)
	f.service("db", "postgres:17@"+f.digest("hub"))
	f.service("tool", "tool:1@"+f.digest("older-than-the-cluster"))
	f.settle("v1", "m1")
	f.expect("alone", "m1", "+v1 +older-than-the-cluster")

	f.node("w1", "ready")
	f.settle("v1", "m1 w1")
	f.settle("older-than-the-cluster", "m1 w1")
	f.settle("unused", "m1")
	f.settle("hub", "m1")
	elsewhere := func(node string) bool {
		return slices.ContainsFunc(f.sync(node, "v1").Needed, (*api.NeededImage).GetElsewhere)
	}
	if !elsewhere("w1") || elsewhere("m1") {
		t.Error("of two nodes that remove an image, the first must hear that it is elsewhere, and the second that it is not")
	}

	f.node("w2", "ready")
	f.node("m2", "ready")
	f.settle("v1", "m1 w1")
	f.node("m1", "down")
	f.settle("v1", "m2 w1") // a manager before a worker
	f.node("m3", "ready")
	f.full = "m3"
	f.node("m2", "down")
	f.settle("v1", "w1 w2")

	f.Lead(2)
	f.node("m4", "ready")
	f.settle("v1", "w1 w2") // though m4 reports first
	f.node("w1", "down")
	f.node("w2", "down")
	f.settle("v1", "")
}

func TestOldBuilds(t *testing.T) {
	for _, c := range []struct{ what, how, tag, origin, copies string }{
		{"builds under one tag", "build", "app:latest%.0s", "-v1 -v2", "-v1"},
		{"builds with a tag each", "build", "app:%s", "~v1 ~v2", "-v1"},
		{"loaded images", "load", "app:latest%.0s", "", "-v1"},
	} {
		f := newFleet(t, "m1", "m2")
		f.has["m1"], f.has["m2"] = []string{"never-known"}, []string{"v1"}
		for _, v := range strings.Fields(series("v", 1, keptVersions+2)) {
			f.service("web", f.name("m1", c.how, fmt.Sprintf(c.tag, v), v))
		}
		f.expect(c.what, "m1", series("+v", 3, keptVersions+2)+c.origin)
		f.expect(c.what, "m2", c.copies)

		storetest.Commit(t, f.store, stackRevisions.Put("shop.1", stackRevision{map[string]struct{ Spec *swarm.ServiceSpec }{"web": {specOf("app@" + f.digest("v1"))}}}))
		f.expect(c.what+", and a stack's revision", "m2", "+v1")
	}
}

func TestUnusedBuildsWaitAnHour(t *testing.T) {
	f := newFleet(t, "m1")
	for _, v := range []string{"v1", "v2", "v3"} {
		f.name("m1", "build", "app:latest", v)
	}
	f.name("m1", "tag", "keep:1", "v2")
	f.expect("at first", "m1", "")
	f.now = f.now.Add(unusedFor)
	f.Lead(2)
	f.expect("under a new leader, as after a restore", "m1", "")
	f.now = f.now.Add(unusedFor)
	f.expect("an hour later", "m1", "-v1")
	f.has["m1"] = []string{"v2", "v3"}
	f.sync("m1")
	f.store.View(func(tx store.ReadTx) {
		if got := records.Names(tx, ""); len(got) != 2 || slices.Contains(got, f.digest("v1")) {
			t.Errorf("records %q, want those of v2 and v3", got)
		}
	})
}

// An older leader records names alone.
func TestImagesOfAnOlderLeaderAreAdopted(t *testing.T) {
	f := newFleet(t, "m1", "m2")
	name := &api.ImageNameRecord{Name: "docker.io/library/app:latest", Digest: f.digest("hub2"), NodeId: "m1", How: "build", ByManager: true}
	storetest.Commit(t, f.store, &api.Change{Kind: &api.Change_PutImageName{PutImageName: name}})
	f.has["m1"] = []string{"hub0", "hub1", "hub2"} // as builds look that were the base of others
	f.service("web", "app:latest@"+f.digest("hub1"))
	f.service("web", "app:latest@"+f.digest("hub2"))
	f.settle("hub1", "m1 m2")
	f.now = f.now.Add(2 * unusedFor)
	f.expect("after the upgrade", "m1", "+hub1 +hub2")
}

func TestFindBaseImage(t *testing.T) {
	f := newFleet(t, "m1", "w1")
	f.name("m1", "import", "base:1", "former")
	f.name("m1", "import", "base:1", "current")
	f.name("w1", "import", "theirs:1", "worker's")
	for _, c := range []struct{ registries, name, want string }{
		{"", "base:1", "current"},
		{"", "theirs:1", "worker's"},
		{"", "base:2", ""},
		{"", "base@" + f.digest("unknown"), ""},
		{`"cluster"`, "base:1", "current"},
		{`"cluster"`, "base:1@" + f.digest("former"), "former"},
		{`"cluster"`, "base@" + f.digest("former"), "former"},
		{`"cluster"`, "theirs:1", "refused"},
		{`"cluster"`, "base@" + f.digest("worker's"), "refused"},
		{`"docker.io"`, "base:1", "refused"},
	} {
		f.allow(c.registries)
		reply, err := f.FindBaseImage(t.Context(), &api.ImageNameRequest{Name: c.name})
		got := f.words[reply.GetName().GetDigest()]
		if errdefs.IsFailedPrecondition(err) {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("policy [%s], FROM %s: %q, %v; want %q", c.registries, c.name, got, err, c.want)
		}
	}
}

func (f *fleet) allow(registries string) {
	f.t.Helper()
	if _, err := f.SetImagePolicy(f.t.Context(), &api.Object{Json: []byte(`{"Rules":[{"Images":"*","Registries":[` + registries + `]}]}`)}); err != nil {
		f.t.Fatal(err)
	}
}

func TestAStoppedStackKeepsItsPulledImages(t *testing.T) {
	f := newFleet(t, "m1")
	f.has["m1"] = []string{"hub"}
	spec := specOf("postgres:17@" + f.digest("hub"))
	spec.Labels = map[string]string{api.StackLabel: "shop"}
	text, _ := json.Marshal(spec)
	storetest.Commit(t, f.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", Name: "db", SpecJson: text}}})

	storetest.Commit(t, f.store, stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{"db"}}))
	f.expect("stopped", "m1", "+hub")
	if needed := f.sync("m1", "hub").Needed; len(needed) > 0 {
		t.Errorf("a person may not remove it by name: %v", needed)
	}

	storetest.Commit(t, f.store, stopstate.Records.Put("shop", stopstate.Record{}))
	f.expect("started", "m1", "")
}
