package versions

import (
	"encoding/json"
	"net/url"

	"skein/manager/api"
	"skein/manager/store"
)

// This file keeps the secrets and configs of a removed stack for its rollback. Their names are free, and no list shows them. Their
// versions stay where they are, under the same id.

// setAside has the names STACK/KIND/NAME. The current content is in contents, like the others.
const setAside store.Collection[Aside] = "set-aside-data"

// Aside is a secret or config that is set aside.
type Aside struct {
	Stack, Kind, Name, ID string
	Spec                  json.RawMessage
}

func asidePrefix(stack string) string { return url.PathEscape(stack) + "/" }

func asideName(stack, kind, name string) string { return asidePrefix(stack) + kind + "/" + name }

// FindAside returns what a stack has set aside under a name.
func FindAside(tx store.ReadTx, stack, kind, name string) (_ Aside, found bool) {
	doc := setAside.Get(tx, asideName(stack, kind, name))
	return doc.Value, doc.Version != 0
}

// AllAside returns all that a stack has set aside.
func AllAside(tx store.ReadTx, stack string) (list []Aside) {
	for _, doc := range setAside.List(tx, asidePrefix(stack)) {
		list = append(list, doc.Value)
	}
	return list
}

// SetAside takes the place of Forget in the transaction that removes a stack's secret or config.
func SetAside(tx store.WriteTx, d *store.Dependency) {
	discardNamesake(tx, d)

	stack := stackOf(d)
	tx.Add(histories.Expect(d.Id, histories.Get(tx, d.Id).Version))
	tx.Add(contents.Put(contentName(d.Id, Current(tx, d.Id)), d.Data))
	tx.Add(setAside.Put(asideName(stack, d.Kind, d.Name), Aside{Stack: stack, Kind: d.Kind, Name: d.Name, ID: d.Id, Spec: d.SpecJson}))
}

// Content returns what the secret or config had when it was removed.
func (a Aside) Content(tx store.ReadTx) []byte {
	return contents.Get(tx, contentName(a.ID, Current(tx, a.ID))).Value
}

// BringBack creates the secret or config again, with its id and its versions.
func (a Aside) BringBack(tx store.WriteTx) {
	current := contentName(a.ID, Current(tx, a.ID))
	record := &api.DependencyRecord{Id: a.ID, Kind: a.Kind, Name: a.Name, SpecJson: a.Spec, Data: a.Content(tx)}

	a.unlist(tx)
	tx.Add(contents.Delete(current))
	tx.Add(&api.Change{Kind: &api.Change_PutDependency{PutDependency: record}})
}

// Discard deletes all versions for good.
func (a Aside) Discard(tx store.WriteTx) {
	a.unlist(tx)
	deleteVersions(tx, a.ID)
}

// unlist expects the document, so that of a rollback and a deletion at the same time only one commits.
func (a Aside) unlist(tx store.WriteTx) {
	name := asideName(a.Stack, a.Kind, a.Name)
	tx.Add(setAside.Expect(name, setAside.Get(tx, name).Version), setAside.Delete(name))
}

// discardNamesake is for a secret or config that has taken the name of one that is set aside. Its removal must not uncover the older one.
func discardNamesake(tx store.WriteTx, d *store.Dependency) {
	if older, found := FindAside(tx, stackOf(d), d.Kind, d.Name); found {
		older.Discard(tx)
	}
}
