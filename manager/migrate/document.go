package migrate

import (
	"bytes"
	"encoding/json"
	"maps"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// fields is a JSON object as it was stored. A step decodes only the fields that it needs, so it keeps those that it does not know.
type fields map[string]json.RawMessage

// documents is a collection whose documents are read and written as fields.
type documents = store.Collection[fields]

// get decodes a field. A missing field gives the zero value. A field of another type ends the step for this object, as a damaged
// document does.
func get[T any](f fields, name string) T {
	var value T
	if raw, ok := f[name]; ok {
		if err := json.Unmarshal(raw, &value); err != nil {
			store.Abort(errkind.DataLoss("the stored field %s does not decode: %.300v", name, err))
		}
	}
	return value
}

// set replaces a field. To change a nested object, get it as fields, change that, and set it again.
func (f fields) set(name string, value any) {
	raw, err := json.Marshal(value)
	if err != nil {
		store.Abort(err)
	}
	f[name] = raw
}

// documentStep returns a step that calls rewrite for each document of a collection, and stores the documents that it has changed.
func documentStep(name string, collection documents, rewrite func(tx store.ReadTx, name string, doc fields)) step {
	return step{
		name:    name,
		objects: namesIn(collection),
		changes: func(tx store.ReadTx, name string) []*api.Change {
			return rewriteDocument(tx, collection, name, func(doc fields) { rewrite(tx, name, doc) })
		},
	}
}

// namesIn lists all documents of a collection as the objects of a step.
func namesIn(collection documents) func(store.ReadTx) []string {
	return func(tx store.ReadTx) []string { return collection.Names(tx, "") }
}

// rewriteDocument returns the changes that store what rewrite has made of a document. It returns none if the document is missing or
// stays the same.
func rewriteDocument(tx store.ReadTx, collection documents, name string, rewrite func(doc fields)) []*api.Change {
	stored := collection.Get(tx, name)
	if stored.Value == nil {
		return nil
	}

	rewritten := maps.Clone(stored.Value)
	rewrite(rewritten)

	isSame := func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }
	if maps.EqualFunc(stored.Value, rewritten, isSame) {
		return nil
	}
	return []*api.Change{collection.Expect(name, stored.Version), collection.Put(name, rewritten)}
}
