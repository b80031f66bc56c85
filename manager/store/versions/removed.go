package versions

import (
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

// removedSecrets remembers which contents were rotated away from the secrets that a stack no longer has. Its names are STACK/SECRET.
const removedSecrets store.Collection[[]retiredContent] = "removed-secrets"

// retiredContent is a contentDigest with the id that it was made with.
type retiredContent struct{ ID, Digest string }

func (r retiredContent) is(content []byte) bool { return r.Digest == contentDigest(r.ID, content) }

// RetiredBeforeRemoval is Retired for the earlier secrets of a stack that had this name.
func RetiredBeforeRemoval(tx store.ReadTx, stack, name string, content []byte) bool {
	return slices.ContainsFunc(removedSecrets.Get(tx, stack+"/"+name).Value, func(r retiredContent) bool { return r.is(content) })
}

// ForgetStack is for a stack whose history is dropped.
func ForgetStack(tx store.WriteTx, stack string) {
	for _, name := range removedSecrets.Names(tx, stack+"/") {
		tx.Add(removedSecrets.Delete(name))
	}
	for _, aside := range AllAside(tx, stack) {
		aside.Discard(tx)
	}
}

// rememberRetired is called before a secret is removed.
func rememberRetired(tx store.WriteTx, d *store.Dependency) {
	stack := stackOf(d)
	if d.Kind != store.KindSecret || stack == "" {
		return
	}
	name := stack + "/" + d.Name
	list := removedSecrets.Get(tx, name).Value
	h := historyOf(tx, d.Id)
	for _, digest := range h.Retired {
		list = append(list, retiredContent{d.Id, digest})
	}
	for _, v := range h.Versions {
		if content := contents.Get(tx, contentName(d.Id, v.Number)).Value; Retired(tx, d, content) {
			list = append(list, retiredContent{d.Id, contentDigest(d.Id, content)})
		}
	}
	if len(list) == 0 {
		return
	}
	// Somebody may have restored the current content on purpose.
	list = slices.DeleteFunc(list, func(r retiredContent) bool { return r.is(d.Data) })
	tx.Add(removedSecrets.Put(name, list[max(0, len(list)-maxRetired):]))
}

func stackOf(d *store.Dependency) string {
	var spec swarm.Annotations
	_ = json.Unmarshal(d.SpecJson, &spec) // Without a spec it is in no stack.
	return spec.Labels[api.StackLabel]
}
