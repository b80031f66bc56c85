package images

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/imageowner"
	"skein/manager/api/project"
	"skein/manager/store"
)

func (f *fleet) update(change func(store.WriteTx) error) {
	f.t.Helper()
	if _, err := f.store.Update(f.t.Context(), change); err != nil {
		f.t.Fatal(err)
	}
}

// build makes an image for a stack on the manager m1, as its builder does.
func (f *fleet) build(stack, name, word string, existed bool) {
	f.t.Helper()
	build := imageowner.Build{Stack: stack, Names: []string{name}, Digest: f.digest(word), Aliases: []string{f.digest(word + " alias")}, Existed: existed}
	f.update(func(tx store.WriteTx) error { return Claim(tx, build, "m1", f.now) })
	f.name("m1", howBuild, name, word)
}

func TestOwners(t *testing.T) {
	f := newFleet(t, "m1")
	f.build("shop", "shop-web:latest", "old", false)
	f.build("shop", "shop-web:latest", "new", false)
	f.name("m1", "tag", "copy:1", "new")

	f.name("m1", "load", "bb:1", "loaded")
	f.build("shop", "shop-db:latest", "loaded", true)
	f.name("m1", howBuild, "base:1", "plain")
	f.build("shop", "shop-job:latest", "plain", true)
	f.build("shop", "shop-proxy:latest", "pulled", true)
	f.build("shop", "shop-proxy:latest", "pulled", true)

	f.build("staging", "staging-api:latest", "promoted", false)
	f.update(func(tx store.WriteTx) error {
		return Promote(tx, project.BuiltImage{Digest: f.digest("promoted")}, "staging", "live", []string{"live-api"}, f.now)
	})

	cases := []struct {
		name, image string
		isOpen      bool
		stacks      []string
	}{
		{name: "its name", image: "shop-web", stacks: []string{"shop"}},
		{name: "another tag of it", image: "copy:1", stacks: []string{"shop"}},
		{name: "an earlier build under any name", image: "blog-x@" + f.digest("old"), stacks: []string{"shop"}},
		{name: "a platform's manifest", image: "blog-x@" + f.digest("new alias"), stacks: []string{"shop"}},
		{name: "its ID", image: strings.TrimPrefix(f.digest("new alias"), "sha256:"), stacks: []string{"shop"}},
		{name: "a tag that is resolved later", image: "shop-web:next", stacks: []string{"shop"}},
		{name: "a promoted image", image: "live-api", stacks: []string{"live", "staging"}},
		{name: "a short ID", image: f.digest("new alias")[:19]},
		{name: "an unknown ID", image: f.digest("unknown")},
		{name: "a loaded base", image: "bb:1", isOpen: true},
		{name: "a base from a plain build", image: "base:1", isOpen: true},
		{name: "a base from a registry", image: "nginx@" + f.digest("pulled"), isOpen: true},
		{name: "an image of a registry", image: "postgres:17", isOpen: true},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var response imageowner.Response
			if err := f.store.View(func(tx store.ReadTx) { response = Owners(tx, []string{c.image}) }); err != nil {
				t.Fatal(err)
			}

			got, isOwned := response.Images[c.image]
			if isOwned == c.isOpen || !slices.Equal(got.Stacks, c.stacks) {
				t.Errorf("got %+v, open: %t", got, !isOwned)
			}
		})
	}
}

// withServices is a view of the store in which only these services exist.
type withServices struct {
	store.ReadTx
	services []*store.Service
}

func (w withServices) Services() []*store.Service { return w.services }

func TestUsersOfAnImage(t *testing.T) {
	f := newFleet(t, "m1")
	f.build("shop", "shop-web:latest", "old", false)
	f.build("shop", "shop-web:latest", "new", false)
	f.build("shop", "shop-db:latest", "db", false)

	cases := []struct {
		name, runs string
		want       []string
	}{
		{name: "an earlier build", runs: "shop-web:latest@" + f.digest("old"), want: []string{"blog"}},
		{name: "another image of the owner", runs: "shop-db:latest@" + f.digest("db")},
		{name: "only the repository's name", runs: "shop-web@" + f.digest("unknown")},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			spec := specOf(c.runs)
			spec.Labels = map[string]string{api.StackLabel: "blog"}

			var got []string
			err := f.store.View(func(tx store.ReadTx) {
				got = Owners(withServices{tx, []*store.Service{{Spec: spec}}}, []string{"shop-web"}).Images["shop-web"].UsedBy
			})
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}
