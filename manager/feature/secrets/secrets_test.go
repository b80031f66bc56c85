package secrets

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/updates"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/store/versions"
)

// The stored names.
const (
	histories store.Collection[any] = "secret-versions"
	contents  store.Collection[any] = "secret-contents"
)

// cluster has the secret pw, whose first content is "1".
type cluster struct {
	routes
	t *testing.T
}

func newCluster(t *testing.T) cluster {
	s := storetest.NewCluster(t, nil)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutDependency{PutDependency: &api.DependencyRecord{Id: "id", Name: "pw", Kind: store.KindSecret, Data: []byte("1")}}})
	return cluster{routes{env: feature.Env{Store: s}, kind: store.KindSecret}, t}
}

// service writes one that uses pw, as control does. more is JSON of its spec.
func (c cluster) service(name, more string) error {
	_, err := c.env.Store.Update(c.t.Context(), func(tx store.WriteTx) error {
		var spec *swarm.ServiceSpec
		err := json.Unmarshal([]byte(`{`+more+`"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretID":"id","SecretName":"pw"}]}}}`), &spec)
		spec.Name = name
		revised := revise.Revise(tx, revise.OfService(tx, revise.ByHand, tx.Service(name), revise.Wanted{Spec: spec})).Services[0]
		tx.Add(revised.Put(&api.ServiceRecord{Id: name}))
		return errors.Join(err, versions.CheckKept(tx, revised.Spec()))
	})
	return err
}

const rollBack = "POST /skein/secrets/{id}/rollback"

func (c cluster) ask(pattern string, body any) error {
	text, _ := json.Marshal(body)
	_, err := New(feature.Env{Store: c.env.Store}, updates.New(c.env.Store, answers.Source{})).Routes[pattern](c.t.Context(), feature.Request{Ref: "pw", Body: text})
	return err
}

func (c cluster) put(content string) error {
	return c.ask("POST /skein/secrets/{id}/update", rotation.Update{Data: []byte(content)})
}

// want compares each service's name, revision, and the content that its tasks get.
func (c cluster) want(want string, errs ...error) {
	c.t.Helper()
	var got []string
	c.env.Store.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			got = append(got, fmt.Sprintf("%s#%d=%s", svc.Name, svc.Revision, versions.ForNode(tx, store.DependencyIDs(rotation.ForNodes(svc.Spec))[0]).GetData()))
		}
	})
	if err := errors.Join(errs...); err != nil || strings.Join(got, " ") != want {
		c.t.Fatalf("got %v, %v; want %s", got, err, want)
	}
}

func TestWhoGetsWhichVersion(t *testing.T) {
	c := newCluster(t)
	c.want("file#1=1 job#1=1 web#1=1", c.service("web", ""), c.service("job", `"Mode":{"GlobalJob":{}},`), c.service("file", `"Labels":{"skein.secrets.on-change":"file"},`))
	c.want("file#1=1 job#1=1 web#1=1", c.put("1"))
	c.want("file#1=2 job#1=2 web#2=2", c.put("2"))
	c.want("file#1=2 job#1=2 web#2=2", c.service("web", ""))
	c.want("file#1=2 job#1=2 web#3=1", c.service("web", `"Labels":{"skein.secrets.version.pw":"1"},`))
	c.want("file#1=2 job#1=2 new#1=2 web#3=1", c.service("web", `"Labels":{},`), c.service("new", ""))
	c.want("file#1=1 job#1=1 new#2=1 web#3=1", c.ask(rollBack, rotation.Rollback{}))
	c.want("file#1=3 job#1=3 new#3=3 web#4=3", c.put("3"))
	c.want("file#1=2 job#1=2 new#4=2 web#5=2", c.ask(rollBack, rotation.Rollback{To: 2}))
}

func TestRefusals(t *testing.T) {
	c := newCluster(t)
	for name, refused := range map[string]bool{
		"empty":             errdefs.IsInvalidArgument(c.put("")),
		"too large":         errdefs.IsInvalidArgument(c.put(strings.Repeat("x", store.MaxSecretBytes))),
		"never updated":     errdefs.IsConflict(c.ask(rollBack, rotation.Rollback{})),
		"no such version":   errdefs.IsNotFound(c.ask(rollBack, rotation.Rollback{To: 2})),
		"the same by label": errdefs.IsNotFound(c.service("web", `"Labels":{"skein.secrets.version.pw":"2"},`)),
		"as a config":       errdefs.IsNotFound(c.ask("GET /skein/configs/{id}/versions", nil)),
	} {
		if !refused {
			t.Errorf("%s: not refused, or with another kind of error", name)
		}
	}
}

func TestVersionsAreBoundedAndGoWithTheSecret(t *testing.T) {
	c := newCluster(t)
	for n := 2; n <= 30; n++ {
		if err := errors.Join(c.put(fmt.Sprint(n)), c.service("web", `"Labels":{"skein.secrets.version.pw":"2"},`)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.env.Store.Update(t.Context(), func(tx store.WriteTx) error {
		var got []uint64
		for _, e := range versions.History(tx, "id") {
			got = append(got, e.Version)
		}
		if want := []uint64{30, 29, 28, 27, 26, 25, 24, 23, 22, 21, 20, 19, 18, 17, 16, 15, 14, 13, 12, 11, 2}; !slices.Equal(got, want) || len(contents.Names(tx, "")) != len(want)-1 {
			t.Errorf("versions %v with contents %v, want %v", got, contents.Names(tx, ""), want)
		}
		versions.Forget(tx, tx.Dependency("id"))
		return nil
	})
	c.env.Store.View(func(tx store.ReadTx) {
		if left := append(contents.Names(tx, ""), histories.Names(tx, "")...); err != nil || len(left) > 0 {
			t.Errorf("left: %v, %v", left, err)
		}
	})
}
