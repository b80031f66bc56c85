package store

import (
	"bytes"
	"encoding/json"
	"strings"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// MaxDocumentBytes bounds the JSON of one document.
const MaxDocumentBytes = 2 << 20

const (
	kindDocument  = "document"
	maxDocumentID = 1024
)

// Collection names documents of one type, for which the store has no rules. The JSON of T is a stored format: add fields, change none.
// Documents are encrypted on disk, like the whole log. Their owner bounds their number.
type Collection[T any] string

// Document is a decoded copy of a stored document.
type Document[T any] struct {
	Name    string
	Version uint64 // 0: there is none
	Value   T
}

// ID is the id of a document in keys of watchers.
func (c Collection[T]) ID(name string) string { return string(c) + "/" + name }

// Name reports whether a changed object is in the collection, and returns its name.
func (c Collection[T]) Name(k Key) (string, bool) {
	name, ok := strings.CutPrefix(k.ID, c.ID(""))
	return name, ok && k.Kind == KindDocument
}

// Get returns a document; its Version is 0 if there is none. If it does not decode, Get does not return: see Try.
func (c Collection[T]) Get(tx ReadTx, name string) Document[T] {
	doc := Document[T]{Name: name}
	doc.Version = decode(tx, string(c), name, &doc.Value)
	return doc
}

// decode returns the document's version.
func decode(tx ReadTx, collection, name string, into any) uint64 {
	d := tx.Document(collection + "/" + name)
	if d == nil {
		return 0
	}
	if err := json.Unmarshal(d.Json, into); err != nil {
		const fix = "run the managers with the version of Skein that wrote it, or restore a backup"
		Abort(errkind.DataLoss("the stored document %.200q of collection %s does not decode: %.300v: %s", name, collection, err, fix))
	}
	return d.Meta.GetVersion()
}

// aborted is the panic that Try recovers.
type aborted struct{ err error }

// Try calls f. If that reads a document that does not decode, f ends there and Try returns the error. So no code goes on with a value that
// is partly empty, or takes the document for absent. View and Update call their function this way. Whoever deals with many objects in
// one view puts each in a Try of its own, so that one document does not stop them all. Locks that f takes must be released by defer.
func Try(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case aborted:
			err = p.err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// Abort ends the function of the innermost Try, which returns err.
func Abort(err error) { panic(aborted{err}) }

// Names lists the names that begin with prefix, in order. It decodes nothing.
func (c Collection[T]) Names(tx ReadTx, prefix string) (names []string) {
	tx.EachDocument(c.ID(prefix), func(d *api.Document) bool {
		names = append(names, d.Id[len(c)+1:])
		return true
	})
	return names
}

// List returns the documents whose names begin with prefix, by name.
func (c Collection[T]) List(tx ReadTx, prefix string) (docs []Document[T]) {
	for _, name := range c.Names(tx, prefix) {
		docs = append(docs, c.Get(tx, name))
	}
	return docs
}

// Put is the change that stores a document. An equal one keeps its version.
func (c Collection[T]) Put(name string, value T) *api.Change {
	b, _ := json.Marshal(value) // without JSON the change is refused
	return &api.Change{Kind: &api.Change_PutDocument{PutDocument: &api.Document{Id: c.ID(name), Json: b}}}
}

// Delete is the change that removes a document, if it is there.
func (c Collection[T]) Delete(name string) *api.Change {
	return &api.Change{Kind: &api.Change_DeleteDocument{DeleteDocument: c.ID(name)}}
}

// Expect is the change that refuses its transaction unless the document has the version; 0: unless there is none.
func (c Collection[T]) Expect(name string, version uint64) *api.Change {
	return api.Expecting(kindDocument, c.ID(name), version)
}

func needDocuments(s *state) error {
	if s.level() < levelDocuments {
		return api.LevelTooLow("the cluster is at feature level %d, this needs %d", s.level(), levelDocuments)
	}
	return nil
}

func putDocument(s *state, d *api.Document) error {
	if err := needDocuments(s); err != nil {
		return err
	}
	old := s.documents.get(d.Id)
	switch {
	case len(d.Id) > maxDocumentID:
		return errkind.Invalid("%.100q: the name has more than %d bytes", d.Id, maxDocumentID)
	case len(d.Json) == 0 || len(d.Json) > MaxDocumentBytes:
		return errkind.Invalid("%q has %d bytes: 1 to %d are allowed", d.Id, len(d.Json), MaxDocumentBytes)
	case bytes.Equal(old.GetJson(), d.Json):
		return nil
	}
	d.Meta = nextMeta(old.GetMeta(), s.version, s.time)
	s.documents.put(d.Id, d)
	s.changedObject(KindDocument, d.Id)
	return nil
}

func deleteDocument(s *state, id string) error {
	if s.documents.get(id) != nil {
		s.documents.del(id)
		s.changedObject(KindDocument, id)
	}
	return needDocuments(s)
}

// Document returns a document by its id, nil if there is none.
func (v view) Document(id string) *api.Document { return v.s.documents.get(id) }

// EachDocument calls f for the documents whose ids begin with prefix, in order, until it returns false.
func (v view) EachDocument(prefix string, f func(*api.Document) bool) {
	v.s.documents.from(prefix, func(id string, d *api.Document) bool { return strings.HasPrefix(id, prefix) && f(d) })
}

// ClusterLabels returns the labels of the cluster's spec, which hold its options. It decodes the spec.
func ClusterLabels(tx ReadTx) map[string]string {
	var spec struct{ Labels map[string]string }
	_ = json.Unmarshal(tx.Cluster().GetSpecJson(), &spec) // no cluster, no labels
	return spec.Labels
}
